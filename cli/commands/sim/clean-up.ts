import { io } from '../../../core/base/command/io.ts';
import { count } from '../../../core/base/command/output.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { deviceIds, type Scenario } from '../../../device-sim/index.ts';
import { allDevices } from '../../clients/device-view.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { deleteHistory } from '../device/simulated.ts';

const OFFLINE_TIMEOUT_MS = 15_000;
const POLL_MS = 250;

/**
 * Removes the devices of stopped fleets whose names were unused when they started. Keeps a name that a real device has taken since. No
 * password is revoked, so the simulator can use the names again. An unfinished history, which starts at `unfinishedFromMs`, is deleted.
 */
export async function removeFleets(data: string, fleets: Scenario['fleets'], unfinishedFromMs?: number): Promise<void> {
  const names = new Set(fleets.flatMap(deviceIds));
  io().stderr.write('Removing the simulated devices …\n');
  try {
    const kept = await untilOffline(data, names);
    const stopped = [...names.difference(kept)];
    // Deletes first, since the devices' marks let `device remove --simulated` find the readings if this fails.
    const history =
      unfinishedFromMs === undefined
        ? 'stays in the store'
        : await deleteHistory({ data }, stopped, new Date(unfinishedFromMs).toISOString());
    await callSite({ data }, DEVICES.removeSimulated, { body: { stopped } });
    const others = kept.size > 0 ? ` Kept ${[...kept].join(', ')}, no longer marked as simulated.` : '';
    io().stderr.write(
      `Removed ${count(stopped.length)} simulated ${stopped.length === 1 ? 'device. Its' : 'devices. Their'} history ${history}.${others}\n`,
    );
  } catch (cause) {
    throw new LatticeError('UNREACHABLE', `The simulated devices were not removed: ${messageOf(cause)}`, {
      cause,
      remedy: 'Remove them later with `lattice device remove --simulated`.',
    });
  }
}

/** Waits for the `offline` messages, since a late one would restore its device. Returns the names that real devices now have. */
async function untilOffline(data: string, names: ReadonlySet<string>): Promise<Set<string>> {
  const endMs = systemClock.monotonicMs() + OFFLINE_TIMEOUT_MS;
  for (;;) {
    const own = (await allDevices({ data }))
      .map((each) => ({ ...each, name: each.ownName ?? each.device }))
      .filter(({ name }) => names.has(name));
    const isBusy = own.some(({ simulated, availability }) => simulated && availability === 'online');
    if (!isBusy || systemClock.monotonicMs() > endMs)
      return new Set(own.flatMap(({ name, simulated }) => (simulated ? [] : name)));
    await delay(systemClock, POLL_MS);
  }
}
