import { z } from 'zod';
import { DAY_MS } from '../../../core/base/time/units.ts';
import type { LevelName } from './levels.ts';

const days = z.number().min(1).max(36_500);

/** Retention in the embedded store or InfluxDB 1.x, in days. The site's leader applies it, so it should be the same on all gateways. */
export const retentionConfigSchema = z.strictObject({
  readingsDays: days
    .optional()
    .describe("Retention of raw readings once rolled up. Default: the site's setting, or else the store's own."),
  minutesDays: days.default(730).describe('Retention of minute rollups.'),
  hoursDays: days.optional().describe('Retention of hour rollups. Default: forever.'),
  storeHours: z
    .number()
    .positive()
    .optional()
    .describe("A copy of the store's `retention.durationHours`; set automatically."),
});
export type RetentionConfig = z.output<typeof retentionConfigSchema>;

/** Each level's retention; Infinity means forever. */
export function keepMsOf({ minutesDays, hoursDays }: RetentionConfig): Record<LevelName, number> {
  return { '1m': minutesDays * DAY_MS, '1h': (hoursDays ?? Number.POSITIVE_INFINITY) * DAY_MS };
}
