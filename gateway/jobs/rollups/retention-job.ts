import type { Coordinator } from '../../cluster/coordination/index.ts';
import { readPolicies, settlePolicy, type TimeSeriesStore } from '../../outputs/index.ts';
import type { Job } from '../scheduler/index.ts';
import { readPending } from './book.ts';
import { DAY_MS } from './config.ts';

export interface RetentionJobOptions {
  schedule: string;
  store: Pick<TimeSeriesStore, 'query'>;
  database: string;
  coordinator: Pick<Coordinator, 'get' | 'range' | 'transaction'>;
  /** The clock by which readings are too old. */
  clock: { wallMs(): number };
  readingsDays: number;
  /** Whether readings have to be rolled up before they may go. */
  isRolledUp: boolean;
}

/**
 * Has the store let go of readings that are older than that; the store does so by itself from then on. As long as older ones wait to be rolled up
 * it keeps what it has. How long rollups are kept is seen to with them.
 */
export function retentionJob(options: RetentionJobOptions): Job {
  const { schedule, store, database, coordinator, clock, readingsDays, isRolledUp } = options;
  return {
    name: 'retention',
    schedule,
    async run({ signal }) {
      const keepMs = readingsDays * DAY_MS;
      const policies = await readPolicies(store, database, signal);
      const readings = policies.find(({ isDefault }) => isDefault);
      if (readings === undefined) return 'the database has no default retention policy';
      if (isRolledUp && keepMs < readings.keepMs) {
        const pending = await readPending(coordinator, { signal });
        const oldestMs = pending === undefined ? 0 : (pending['1m'][0]?.[0] ?? Number.POSITIVE_INFINITY);
        if (oldestMs < clock.wallMs() - keepMs + DAY_MS / 2) return 'older readings are not rolled up yet';
      }
      const isChanged = await settlePolicy(store, { database, name: readings.name, keepMs }, policies, signal);
      return `readings are kept for ${readingsDays} days${isChanged ? ' from now on' : ''}`;
    },
  };
}
