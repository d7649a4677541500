import { z } from 'zod';
import { isRawField, matchesPattern, rawFieldOf, textField } from '../protocol/index.ts';

/** The site's leader posts here to delete a part of one device's history from one embedded store. */
export const ERASE_PATH = '/store/erase';

/** The values to delete. Without `metrics` and a condition, whole readings. */
export const erasureSchema = z.object({
  metrics: z.array(z.string()).optional(),
  value: z.number().optional(),
  above: z.number().optional(),
  below: z.number().optional(),
  fromMs: z.int().min(-9e12),
  /** Not included. */
  toMs: z.int().max(9e12),
  /** When the deletion was requested. It is also the deletion's ID in the points that record what it deleted; see `markOf` in edits.ts. */
  atMs: z.int(),
});
export type Erasure = z.output<typeof erasureSchema>;

export const eraseRequestSchema = erasureSchema.extend({
  database: z.string(),
  site: z.string(),
  /** Without it, nothing is deleted. */
  device: z.string().optional(),
  /** The `nextMs` of the previous response. */
  startMs: z.int().min(-9e12).optional(),
});
export type EraseRequest = z.output<typeof eraseRequestSchema>;

export const eraseResponseSchema = z.object({
  /** Where to continue; absent at the end. */
  nextMs: z.number().optional(),
  /** Whether the store holds writes that another member of its group has missed. */
  hasHints: z.boolean(),
});
export type EraseResponse = z.output<typeof eraseResponseSchema>;

/** The fields that describe a reading, as opposed to its values. */
export const HEADER_FIELDS: ReadonlySet<string> = new Set(['seq', 'boot', 'tq', 'unavailable']);

export const hasCondition = ({ value, above, below }: Erasure): boolean => (value ?? above ?? below) !== undefined;
export const isWholeReading = (erasure: Erasure): boolean => erasure.metrics === undefined && !hasCondition(erasure);

export function selectsField(erasure: Erasure, field: string): boolean {
  const { metrics = ['*'] } = erasure;
  // A condition is about the corrected value, unless the raw field is named.
  if (isRawField(field) && hasCondition(erasure)) return metrics.includes(field);
  const patterns = metrics.flatMap((metric) => [metric, textField(metric), rawFieldOf(metric)]);
  return !HEADER_FIELDS.has(field) && patterns.some((pattern) => matchesPattern(pattern, field));
}

/** A value is selected if it meets any of the conditions, so `above` and `below` together select both tails. */
export function selectsValue(erasure: Erasure, given: unknown): boolean {
  const { value, above = Number.POSITIVE_INFINITY, below = Number.NEGATIVE_INFINITY } = erasure;
  const number = typeof given === 'number' || typeof given === 'bigint' ? Number(given) : Number.NaN;
  return !hasCondition(erasure) || number === value || number > above || number < below;
}
