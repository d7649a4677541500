import { z } from 'zod';

/** The query of a write or a removal that may be conditional. */
export const revisionQuery = z.object({
  revision: z.string().max(64).optional().describe('Refuses the change unless the record still has this `revision`.'),
});

const revision = z
  .string()
  .optional()
  .describe('Changes with the configuration. Absent if part of that is hidden from you.');

/**
 * The schema of a record that users edit, as it is read. Users declare its `configuration`. Lattice derives or tracks its `state`, whose
 * fields are marked `readOnly`.
 */
export function recordSchema<Configuration extends z.ZodRawShape, State extends z.ZodRawShape = Record<never, never>>(
  id: string,
  configuration: Configuration,
  state?: State,
) {
  const all = { ...(state as State), revision };
  const marked = Object.entries(all).map(([key, field]) => [key, (field as z.ZodType).meta({ readOnly: true })]);
  return z.object({ ...configuration, ...(Object.fromEntries(marked) as typeof all) }).meta({ id });
}
