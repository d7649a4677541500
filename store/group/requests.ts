import { z } from 'zod';
import type { FieldType } from '../engine/index.ts';

/* JSON requests between a group's stores. Timestamps and durations are decimal ns. The types are in member.ts. */

const ns = z
  .string()
  .regex(/^-?\d{1,20}$/)
  .transform(BigInt);
const name = z.string();
const ids = z.array(z.int().min(0));
const place = { database: name, policy: name, measurement: name };
const range = { fromNs: ns, toNs: ns };
const fieldType = z.enum(['float', 'integer', 'string', 'boolean'] satisfies FieldType[]);

export const placeSchema = z.object(place);

export const columnsSchema = z.object({
  ...place,
  ...range,
  series: ids,
  fields: z.array(name),
  isDescending: z.boolean(),
  rowsMax: z.int().min(1).optional(),
  bytesMax: z.int().min(0),
});

export const foldsSchema = z.object({
  ...place,
  ...range,
  lists: z.array(ids),
  calls: z.array(z.object({ name, field: name, type: fieldType, size: z.number() })),
  grid: z.object({ lengthNs: ns, offsetNs: ns }).optional(),
});

export const endsSchema = z.object({ ...place, ...range, series: ids, field: name, isLast: z.boolean() });

const policyChange = { database: name, name, durationNs: ns.optional(), isDefault: z.boolean().optional() };

export const changeSchema = z.discriminatedUnion('type', [
  z.object({ type: z.enum(['createDatabase', 'dropDatabase']), name }),
  z.object({ type: z.enum(['createPolicy', 'alterPolicy']), ...policyChange }),
  z.object({ type: z.enum(['dropPolicy', 'dropMeasurement']), database: name, name }),
  z.object({ type: z.literal('dropSeries'), database: name, measurement: name, keys: z.array(name) }),
  z.object({ type: z.literal('deleteRange'), database: name, measurement: name, keys: z.array(name), ...range }),
]);

const policySchema = z.object({
  name,
  durationNs: ns,
  isDefault: z.boolean(),
  measurements: z.array(
    z.object({
      name,
      fields: z.array(z.tuple([name, fieldType])),
      version: z.string(),
      matched: z.array(z.tuple([z.number(), z.number()])),
    }),
  ),
});
export const schemaSchema = z.object({
  databases: z.array(z.object({ name, policies: z.array(policySchema) })),
  completeness: z.int(),
  uptimeMs: z.number(),
  behind: z.array(name),
});
export const behindSchema = z.object({ members: z.array(name) });
export const seriesSchema = z.object({ ids, keys: z.array(name) });
export const outcomeSchema = z.object({
  stored: z.int(),
  malformed: z.array(z.string()),
  dropped: z.int(),
  dropReason: z.string().optional(),
  fencedBy: z.int().optional(),
});

export function toJson(value: object): string {
  return JSON.stringify(value, (_key, one: unknown) => (typeof one === 'bigint' ? String(one) : one));
}
