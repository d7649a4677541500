import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { RunningQueries } from '../influxql/index.ts';

/** Runs a member's share of a query. `hold` reserves memory until the work ends, and throws QUERY_LIMIT. */
export type Budgeted = <T>(work: (hold: (bytes: number) => void) => Promise<T>) => Promise<T>;

export function budgeted(running: RunningQueries, clock: Pick<Clock, 'monotonicMs'>): Budgeted {
  return async (work) => {
    const query = running.start('(part of a query of the store group)', '', clock.monotonicMs());
    try {
      return await work((bytes) => {
        try {
          running.hold(query, bytes);
        } catch (cause) {
          // Reports QUERY_LIMIT rather than STORE_BUSY, which the coordinator would treat as this member being offline.
          throw new LatticeError('QUERY_LIMIT', messageOf(cause), { cause });
        }
      });
    } finally {
      running.end(query);
    }
  };
}
