import type { z } from 'zod';
import type { Declaration } from '../../../gateway/collections/index.ts';

export type Names = Parameters<NonNullable<Declaration['example']>>[0];

/** A field gets the first of these that its schema accepts. */
const VALUES = [
  'example',
  0,
  1,
  false,
  'EUR',
  '2126-01',
  '2126-01-01',
  'https://example.invalid',
  'a'.repeat(64),
  'a'.repeat(43),
];

/**
 * Returns the collection's own example record, or else generates one from its schema. A generated record has the required fields, and every
 * field named after a key of `names`, such as `device`.
 */
export function exampleOf(declaration: Declaration, names: Names): unknown {
  return declaration.example?.(names) ?? declaration.schema.parse(valueFor(declaration.schema, '', names));
}

function valueFor(schema: z.core.$ZodType, field: string, names: Names): unknown {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  switch (def.type) {
    case 'object': {
      const fields = Object.entries(def.shape).map(([key, each]) => [key, valueFor(each, key, names)]);
      return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
    }
    case 'array':
      return [valueFor(def.element, field.replace(/s$/, ''), names)];
    case 'union':
      return valueFor(def.options.at(-1)!, field, names);
    case 'optional':
    case 'default': {
      const value = valueFor(def.innerType, field, names);
      // A starting gateway would add a missing `keyId` while a test compares the record.
      if (field === 'keyId') return value;
      return Object.values(names).some((name) => JSON.stringify(value)?.includes(name)) ? value : undefined;
    }
    default: {
      const candidates = [{ ...names, ownName: names.device }[field], ...(schema._zod.values ?? VALUES)];
      return candidates.find((value) => value !== undefined && (schema as z.ZodType).safeParse(value).success);
    }
  }
}
