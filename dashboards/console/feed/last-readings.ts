import { z } from 'zod';
import type { AccountDirectory } from '../../../core/auth/index.ts';
import { decodedSchema, isProbe } from '../../../core/protocol/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import type { DeviceTable } from '../model/devices.ts';
import type { GatewayClient } from './gateways.ts';

const RETRY_MS = 1_000;
/** Polling repeats because a gateway may still be catching up. The pause doubles, as each response holds the whole fleet. */
const PAUSE_MS_MIN = 5_000;
const PAUSE_MS_MAX = 600_000;

const entrySchema = decodedSchema.pick({ units: true, availability: true, meta: true }).extend({
  site: z.string(),
  device: z.string(),
  lastSeenMs: z.number().optional(),
  tsMs: z.number().optional(),
  input: z.string().optional(),
  metrics: decodedSchema.shape.values,
});

export interface LastReadingsOptions {
  site: string;
  directory: Pick<AccountDirectory, 'records'>;
  gateways: Pick<GatewayClient, 'read'>;
  devices: DeviceTable;
  clock: Clock;
}

/** Restores last readings from the gateways until the timer is cancelled. `ready` resolves after the first attempt. */
export function followLastReadings(options: LastReadingsOptions): Timer & { ready: Promise<void> } {
  const { clock } = options;
  let dueMs = Number.NEGATIVE_INFINITY;
  let pauseMs = PAUSE_MS_MIN;
  const attempt = async (): Promise<void> => {
    if (clock.monotonicMs() < dueMs || !(await restore(options))) return;
    dueMs = clock.monotonicMs() + pauseMs;
    pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
  };
  const ready = attempt();
  return { ready, ...repeat(clock, RETRY_MS, () => ready.then(attempt)) };
}

/** Returns false if a retry is needed. */
async function restore({ site, directory, gateways, devices, clock }: LastReadingsOptions): Promise<boolean> {
  const { removals } = devices;
  const entries = await gateways.read('/devices?all=true').catch(() => undefined);
  // The response may hold a device that was removed meanwhile.
  if (!Array.isArray(entries) || devices.removals !== removals) return false;
  const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
  for (const each of entries) {
    const entry = entrySchema.safeParse(each).data;
    if (entry?.site !== site || isProbe(entry.device) || directory.records.get(entry.device)?.isRemoved) continue;
    // Of the devices without a reading, only decoded ones need restoring: the others have retained topics.
    if (entry.lastSeenMs === undefined && entry.input === undefined) continue;
    devices.restore(entry.device, { ...entry, values: entry.metrics }, now);
  }
  return true;
}
