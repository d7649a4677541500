import { z } from 'zod';
import { FIELD_ROLES, type Sample } from './types.ts';

/** The key under which a `state` message describes its own fields, as in `"$declare":{"units":{"flow":"l/min"}}`. */
export const DECLARE_KEY = '$declare';

const declaredSchema = z.strictObject({
  units: z.record(z.string(), z.string()).optional(),
  roles: z.record(z.string(), z.enum(FIELD_ROLES)).optional(),
  textNames: z.array(z.string()).optional(),
  /** The message comes from whatever reads the device, and does not show that the device itself is alive. */
  isUnheard: z.boolean().optional(),
});
export type Declared = z.infer<typeof declaredSchema>;

/** Splits a message into its values and their description. Undefined without a valid one; the key is then an ordinary field. */
export function readDeclared(json: Record<string, unknown>): (Sample & { values: typeof json }) | undefined {
  const declared = json[DECLARE_KEY] === undefined ? undefined : declaredSchema.safeParse(json[DECLARE_KEY]).data;
  if (declared === undefined) return undefined;
  const { isUnheard, ...sample } = declared;
  return { ...sample, timing: isUnheard ? 'unheard' : undefined, values: { ...json, [DECLARE_KEY]: undefined } };
}
