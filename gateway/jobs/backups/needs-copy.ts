import { messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, DAY_MS } from '../../../core/base/time/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { demoCreatedMs } from '../../../core/site/local-mesh/index.ts';
import type { TimeSeriesStore } from '../../outputs/index.ts';

const MONTH_MS = 30 * DAY_MS;
const CACHE_MS = DAY_MS;

/**
 * Returns a function that checks whether the store has a reading or rollup that is a month old. Only `true` is cached: the query is cheap
 * without such data, but otherwise reads the start of each series. If the store fails or is slow, the result is true and is not cached.
 */
export function monthOfReadings(
  store: Pick<TimeSeriesStore, 'query'>,
  clock: Clock,
  meshDir: string,
): () => Promise<boolean> {
  let knownUntilMs = Number.NEGATIVE_INFINITY;
  const hasOld = async (policy: string): Promise<boolean | undefined> => {
    const before = `time < ${Math.floor(clock.wallMs() - MONTH_MS)}ms`;
    const statement = `SELECT * FROM ${policy}"${MEASUREMENTS.reading}" WHERE ${before} LIMIT 1`;
    return store.query(statement, AbortSignal.timeout(5_000)).then(
      (series) => series.length > 0,
      (error) => (/(database|retention policy) not found/.test(messageOf(error)) ? false : undefined),
    );
  };
  return async () => {
    // A new demo's old readings are invented.
    if (Math.abs(clock.wallMs() - (demoCreatedMs(meshDir) ?? -Infinity)) < MONTH_MS) return false;
    if (clock.monotonicMs() < knownUntilMs) return true;
    let isOld = await hasOld('"1h".');
    if (isOld === false) isOld = await hasOld('');
    if (isOld) knownUntilMs = clock.monotonicMs() + CACHE_MS;
    return isOld ?? true;
  };
}
