import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { TimeSeriesStore } from '../../outputs/index.ts';

const MONTH_MS = 30 * 86_400_000;
const CACHE_MS = 86_400_000;

/** Whether the store has a reading, or a rollup, from a month ago. A no reads no data, and a yes is cached. Never rejects. */
export function monthOfReadings(store: Pick<TimeSeriesStore, 'query'>, clock: Clock): () => Promise<boolean> {
  let knownUntilMs = Number.NEGATIVE_INFINITY;
  const hasOld = async (policy: string): Promise<boolean> => {
    const before = `time < ${Math.floor(clock.wallMs() - MONTH_MS)}ms`;
    const statement = `SELECT * FROM ${policy}"${MEASUREMENTS.reading}" WHERE ${before} LIMIT 1`;
    return (await store.query(statement, AbortSignal.timeout(5_000)).catch(() => [])).length > 0;
  };
  return async () => {
    if (clock.monotonicMs() < knownUntilMs) return true;
    const isOld = (await hasOld('"1h".')) || (await hasOld(''));
    if (isOld) knownUntilMs = clock.monotonicMs() + CACHE_MS;
    return isOld;
  };
}
