import { z } from 'zod';

/* A device's record of one month, as `lattice data report --json` prints it. Values are in their section's unit. */

const [number, text] = [z.number(), z.string()];
const range = { fromMs: number, toMs: number };
const spans = z.array(z.tuple([number, number]));

const limitSchema = z.object({
  operator: text.describe('The comparison that is true during an excursion: `>`, `>=`, `<` or `<=`.'),
  value: number,
  rule: text.exactOptional().describe('The alert rule that defines the limit. Absent if the request gave the limit.'),
  during: spans
    .exactOptional()
    .describe('The parts of the month in which it applied. Absent if it applied throughout.'),
});
export type Limit = z.output<typeof limitSchema>;

/** A period in which values were beyond a limit. */
const excursionSchema = z.object({
  ...range,
  peak: number,
  isEstimated: z
    .boolean()
    .describe(
      'It may have been shorter: for some interval, only the minimum and maximum were read, and just one was beyond the limit.',
    ),
});
export type Excursion = z.output<typeof excursionSchema>;

/** `count` and `totalMs` include the excursions that the list has no room for. */
const checkedLimitSchema = limitSchema.extend({ excursions: z.array(excursionSchema), count: number, totalMs: number });
export type CheckedLimit = z.output<typeof checkedLimitSchema>;

const daySchema = z.object({
  ...range,
  figures: z
    .object({ min: number, mean: number, max: number, count: number, isEstimated: z.boolean() })
    .optional()
    .describe('Absent on a day without readings.'),
  gapMs: number,
});
export type Day = z.output<typeof daySchema>;

const heading = { metric: text, label: text, unit: text };
const sectionSchema = z.object({
  ...heading,
  days: z.array(daySchema),
  limits: z.array(checkedLimitSchema),
  unknownLimits: spans
    .exactOptional()
    .describe("Periods with readings in which the alert rules' limits are unknown, so that excursions may be missing."),
  gaps: z.array(z.object(range)),
  bands: z.array(z.object({ ...range, min: number, max: number })).describe("Each hour's range, split at gaps."),
  caveats: z.array(text).describe('Sentences on where the stored history is missing or coarse.'),
});
export type Section = z.output<typeof sectionSchema>;
export type Band = Section['bands'][number];

const meterDaySchema = z.object({
  fromMs: number,
  amount: number.nullable().describe('Null if unknown. For a meter that also measures export, only the import.'),
  exported: number.exactOptional(),
  bill: z
    .object({ cost: number, currency: text, standing: number, credit: number })
    .exactOptional()
    .describe(
      'Absent if unknown. `cost` is the total: with the fixed charge (`standing`), less the `credit` for export.',
    ),
  notes: z.array(text),
});
export type MeterDay = z.output<typeof meterDaySchema>;
const meterSectionSchema = z.object({ ...heading, days: z.array(meterDaySchema) });
export type MeterSection = z.output<typeof meterSectionSchema>;

const logSchema = z
  .object({
    entries: z.array(z.object({ atMs: number, text, by: text.optional() })),
    caveat: text.optional().describe('Why the entries may be incomplete.'),
  })
  .meta({ id: 'ReportLog' });
export type Log = z.output<typeof logSchema>;
export type LogEntry = Log['entries'][number];

export const reportSchema = z.object({
  site: text,
  hub: text.exactOptional().describe("The hub's name, if a hub created this report for one of its sites."),
  device: text,
  label: text,
  location: text.optional(),
  month: text,
  timeZone: text,
  fromMs: number,
  toMs: number.describe('Equals `createdAtMs` if the month is not over.'),
  createdAtMs: number,
  sections: z.array(sectionSchema),
  meters: z.array(meterSectionSchema).exactOptional().describe('The daily consumption of counters, if it has any.'),
  alerts: logSchema,
  rules: logSchema.describe('When the limits of alert rules were changed, and when alerts were silenced.'),
  changes: logSchema,
  notes: logSchema,
  warnings: z.array(text),
});
export type Report = z.output<typeof reportSchema>;
