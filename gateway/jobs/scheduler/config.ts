import { z } from 'zod';
import { isCronExpression } from './schedule.ts';

const schedule = z
  .string()
  .refine((text) => text === 'off' || isCronExpression(text), 'must be a cron expression or off');

/** Schedules of the leader's jobs, as cron expressions in UTC; `off` disables a job. */
export const jobsConfigSchema = z.strictObject({
  consumption: schedule.default('*/5 * * * *').describe("Stores each counter's consumption, for Grafana."),
  'ledger-verify': schedule.default('0 3 * * *').describe('Verifies the whole audit log.'),
  retention: schedule
    .default('30 * * * *')
    .describe('Applies `retention.readingsDays`, once older readings are rolled up.'),
  repair: schedule.default('*/5 * * * *').describe('Repairs replicas: recent hours, all daily or after a restart.'),
  rollups: schedule
    .default('* * * * *')
    .describe('Computes minute and hour rollups in the embedded store or InfluxDB 1.x.'),
  'store-usage': schedule.default('0 * * * *').describe('Records store usage in the measurement lattice_store.'),
});
