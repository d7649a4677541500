import { z } from 'zod';
import { FACT_SCHEMAS } from '../../../core/protocol/automations/automation-facts.ts';
import { code } from './page.ts';

export type JsonSchema = z.core.JSONSchema.JSONSchema;

export interface Field {
  path: string;
  schema: JsonSchema;
  isRequired: boolean;
  /** The variants of a discriminated union that have this field, such as `driver: raft`. Empty if all have it. */
  only: string[];
}

/** The schema of the accepted input. Its named and its recursive parts are in `$defs`. */
export function linkedSchemaOf(schema: z.ZodType, metadata = z.globalRegistry): JsonSchema {
  const json = schema.toJSONSchema({
    io: 'input',
    unrepresentable: 'any',
    metadata,
    override({ zodSchema, jsonSchema }) {
      if (!FACT_SCHEMAS.includes(zodSchema as never)) return;
      delete jsonSchema.oneOf;
      Object.assign(jsonSchema, { type: 'object', properties: { kind: { type: 'string' } }, required: ['kind'] });
    },
  });
  return JSON.parse(JSON.stringify(json), (_, value) =>
    Math.abs(value) === Number.MAX_SAFE_INTEGER ? undefined : value,
  );
}

/** The descriptions without the names, so that zod writes each schema in place. */
export const UNNAMED: typeof z.globalRegistry = Object.assign(z.registry(), {
  get(schema: z.ZodType) {
    const { id: _, ...meta } = z.globalRegistry.get(schema) ?? {};
    return meta;
  },
});

/** A self-contained schema of the accepted input. Recursive parts, such as z.json(), accept any value. */
export function jsonSchemaOf(schema: z.ZodType): JsonSchema {
  const text = JSON.stringify(linkedSchemaOf(schema, UNNAMED));
  return JSON.parse(text, (key, value) => (key.startsWith('$') ? undefined : value));
}

/** Whether the definition with this key is that of z.json(). */
export function isJsonValue(definition: JsonSchema | undefined, key: string): boolean {
  const own = JSON.stringify(definition?.anyOf ?? []).replaceAll(`#/$defs/${key}"`, '#"');
  return own === JSON.stringify(z.json().toJSONSchema({ io: 'input' }).anyOf);
}

const isSchema = (value: unknown): value is JsonSchema => typeof value === 'object' && value !== null;

/** Every key at any depth. `[]` stands for a list item, and `*` for a key of a map. */
export function fieldsOf(schema: unknown, path = ''): Field[] {
  if (!isSchema(schema)) return [];
  const variants = schema.anyOf ?? schema.oneOf;
  if (variants !== undefined) return unionFields(variants, path);
  const below = (key: string): string => (path === '' ? key : `${path}.${key}`);
  return [
    ...Object.entries(schema.properties ?? {}).flatMap(([key, child]) => [
      { path: below(key), schema: child as JsonSchema, isRequired: schema.required?.includes(key) ?? false, only: [] },
      ...fieldsOf(child, below(key)),
    ]),
    ...fieldsOf(schema.items, `${path}[]`),
    ...fieldsOf(schema.additionalProperties, below('*')),
  ];
}

/** Lists a field once, however many variants share it. */
function unionFields(variants: JsonSchema[], path: string): Field[] {
  const all = variants.flatMap((variant) => {
    const fields = fieldsOf(variant, path);
    const tag = fields.find(({ schema }) => schema.const !== undefined);
    const label = tag && `${tag.path.split('.').at(-1)}: ${tag.schema.const}`;
    return fields.map((field) => ({ field, labels: label === undefined || field === tag ? [] : [label] }));
  });
  const isTagged = all.some(({ field }) => field.schema.const !== undefined);
  return [...Map.groupBy(all, ({ field }) => (isTagged ? JSON.stringify(field) : field.path)).values()].map((same) => {
    const { field } = same.at(-1)!;
    const isRestricted = same.length < variants.length && field.only.length === 0;
    return isRestricted ? { ...field, only: same.flatMap(({ labels }) => labels) } : field;
  });
}

/** The type and range, in words. */
export function typeOf(schema: unknown): string {
  if (!isSchema(schema)) return 'any';
  const variants = schema.anyOf ?? schema.oneOf;
  if (variants !== undefined)
    return [...new Set(variants.flatMap((variant) => variant.anyOf ?? variant).map(typeOf))].join(' or ');
  const values = schema.const === undefined ? schema.enum : [schema.const];
  if (values !== undefined) return values.map(code).join(', ');
  const { minimum, maximum, exclusiveMinimum: above, exclusiveMaximum: below, minLength, pattern, format } = schema;
  const limits = [
    above !== undefined && `> ${above}`,
    range(minimum, maximum, ''),
    below !== undefined && `< ${below}`,
    range(minLength === 1 ? undefined : minLength, schema.maxLength, ' characters'),
    range(schema.minItems, schema.maxItems, ''),
    pattern ? code(pattern) : format,
  ].filter(Boolean);
  const suffix = limits.length > 0 ? ` (${limits.join(', ')})` : '';
  if (schema.prefixItems) return `[${schema.prefixItems.map(typeOf).join(', ')}]`;
  if (schema.type === 'array') return `list${suffix} of ${typeOf(schema.items)}`;
  if (schema.type === 'object' && !schema.properties) return `map of ${typeOf(schema.additionalProperties)}`;
  return `${[schema.type ?? 'any'].flat().join(' or ')}${suffix}`;
}

function range(min: number | undefined, max: number | undefined, unit: string): string {
  if (min === undefined) return max === undefined ? '' : `≤ ${max}${unit}`;
  return max === undefined ? `≥ ${min}${unit}` : `${min} to ${max}${unit}`;
}
