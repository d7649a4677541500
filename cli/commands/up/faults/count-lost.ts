import { messageOf } from '../../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../../core/base/time/index.ts';
import type { FaultRun } from '../../../../dashboards/console/model/faults.ts';
import type { CountingDevices } from '../../../clients/counting-devices.ts';

/** Missing readings count as lost once none has arrived for this long. */
const QUIET_MS = 30_000;

/** Looks up each acknowledged reading in the store. A count that cannot be made is never reported as 0. */
export async function countLost(
  devices: CountingDevices,
  clock: Clock,
  signal?: AbortSignal,
): Promise<NonNullable<FaultRun['result']>> {
  const acknowledged = devices.sent.filter(({ acknowledgedMs }) => acknowledgedMs !== undefined).length;
  if (acknowledged === 0) return { uncounted: 'No broker acknowledged a test reading.' };
  let [fewest, sinceMs] = [acknowledged, clock.monotonicMs()];
  for (; ; await delay(clock, 500, signal)) {
    signal?.throwIfAborted();
    const result = await devices.compare().then(
      ({ missing }) => ({ acknowledged, lost: missing.length }),
      (error: unknown) => ({ uncounted: messageOf(error) }),
    );
    if ('lost' in result && result.lost < fewest) [fewest, sinceMs] = [result.lost, clock.monotonicMs()];
    if (fewest === 0 || clock.monotonicMs() - sinceMs > QUIET_MS) return result;
  }
}
