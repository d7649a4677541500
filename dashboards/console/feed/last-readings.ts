import type { AccountDirectory } from '../../../core/auth/index.ts';
import { splitLines } from '../../../core/bytes/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { isProbe } from '../../../core/protocol/index.ts';
import { nextTurn } from '../../../core/structures/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import type { DeviceTable } from '../model/devices.ts';
import type { GatewayClient } from './gateways.ts';

const RETRY_MS = 1_000;
const LIMITS_POLL_MS = 3_000;
/** Pages say that they are incomplete once the first load has taken this long. */
const SLOW_MS = 2_000;
/** The pause between polls doubles, as each response holds the whole fleet. Polls repeat since a gateway may be catching up. */
const PAUSE_MS_MIN = 5_000;
const PAUSE_MS_PER_DEVICE = 1;
const PAUSE_MS_MAX = 600_000;

export interface LastReadingsOptions {
  site: string;
  directory: Pick<AccountDirectory, 'records'>;
  gateways: Pick<GatewayClient, 'open'>;
  devices: DeviceTable;
  clock: Clock;
}

/** Polls the gateways for each device's last reading until the timer is cancelled. `ready` resolves after the first attempt. */
export function followLastReadings(options: LastReadingsOptions): Timer & { ready: Promise<void> } {
  const { clock } = options;
  let dueMs = Number.NEGATIVE_INFINITY;
  let pauseMs = PAUSE_MS_MIN;
  let { renamed } = options.devices;
  const attempt = async (): Promise<void> => {
    // Polls at once after a rename, since the device has no values under its new name yet.
    if (renamed !== options.devices.renamed) [renamed, dueMs, pauseMs] = [options.devices.renamed, 0, PAUSE_MS_MIN];
    if (clock.monotonicMs() < dueMs || !(await restore(options).catch(() => false))) return;
    dueMs = clock.monotonicMs() + Math.max(pauseMs, options.devices.size * PAUSE_MS_PER_DEVICE);
    pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
  };
  const slow = clock.setTimer(SLOW_MS, () => {
    options.devices.isLoading = true;
  });
  const ready = attempt().finally(() => {
    slow.cancel();
    options.devices.isLoading = false;
  });
  return { ready, ...repeat(clock, RETRY_MS, () => ready.then(attempt)) };
}

/** Keeps the silence limits current between those polls, at a cost that does not grow with the fleet. */
export function followLimits(site: string, gateways: GatewayClient, devices: DeviceTable, clock: Clock): Timer {
  return repeat(clock, LIMITS_POLL_MS, async () => {
    const query = { only: `${site}/${devices.nextToRefresh().join()}` };
    for (const entry of await gateways.read(DEVICES.list, { query }).catch(() => [])) devices.limit(entry);
  });
}

/** Copies the gateways' last readings into the device table. Returns false or rejects if a retry is needed. */
async function restore({ site, directory, gateways, devices, clock }: LastReadingsOptions): Promise<boolean> {
  const { removals } = devices;
  const { ok, body } = await gateways.open(DEVICES.list, { query: { all: true } });
  if (!ok) return false;
  const ownNames = new Map([...devices.renamed].reverse().map(([own, name]) => [name, own]));
  // The response is one JSON array, split into lines between elements, so each line can be parsed separately.
  for await (const line of splitLines(body as AsyncIterable<Uint8Array>)) {
    const slice = DEVICES.list.response.parse(JSON.parse(`[${line.slice(1, line.endsWith(']') ? -1 : undefined)}]`));
    // Retries if a device was removed since the request, as the response may still contain it.
    if (devices.removals !== removals) return false;
    const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    for (const entry of slice) {
      const login = directory.records.get(ownNames.get(entry.device) ?? entry.device);
      if (entry.site !== site || isProbe(entry.device) || login?.isRemoved) continue;
      // Skips a device that has no reading yet and uses Lattice's own topics (it has no `input` decoder). The console gets that device's
      // state from retained MQTT messages.
      if (entry.lastSeenMs === undefined && entry.input === undefined) continue;
      devices.restore(entry, now);
    }
    if (!line.endsWith(']')) await nextTurn();
  }
  return true;
}
