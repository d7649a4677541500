import type { z } from 'zod';
import { LatticeError, schemaFacts } from '../../../core/base/errors/index.ts';

/** Throws USAGE. */
export function checked<Schema extends z.ZodType>(schema: Schema, input: unknown): z.output<Schema> {
  const result = schema.safeParse(input);
  if (result.success) return result.data;
  const faults = result.error.issues.map((issue) => `${issue.path.map(String).join('.')}: ${issue.message}`);
  throw new LatticeError('USAGE', `${faults.join('; ')}.`, { facts: schemaFacts(result.error) });
}
