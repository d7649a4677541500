import { z } from 'zod';
import type { LevelName } from './levels.ts';

const days = z.number().min(1).max(36_500);

/** How long the embedded store or InfluxDB 1.x keeps what, in days. The leader of the site sees to it, so all gateways should say the same. */
export const retentionConfigSchema = z.strictObject({
  readingsDays: days.optional().describe("Retention of raw readings once rolled up. Default: the store's own."),
  minutesDays: days.default(730).describe('Retention of minute rollups.'),
  hoursDays: days.optional().describe('Retention of hour rollups. Default: forever.'),
});
export type RetentionConfig = z.output<typeof retentionConfigSchema>;

export const DAY_MS = 86_400_000;

/** Of each level, in ms; Infinity is for ever. */
export function keepMsOf({ minutesDays, hoursDays }: RetentionConfig): Record<LevelName, number> {
  return { '1m': minutesDays * DAY_MS, '1h': (hoursDays ?? Number.POSITIVE_INFINITY) * DAY_MS };
}
