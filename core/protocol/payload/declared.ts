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

/**
 * A field's issue (why its value is unavailable or doubtful) is sent as an entry of `units`, under this prefix plus the field's name.
 * A shim buffers its messages in this form. After an OTA rollback, the shim that reads them would drop their units over an unknown key.
 */
const ISSUE_PREFIX = '$issue:';
/** The most issues in one message. A gateway keeps no more than this many for a device. */
const ISSUES_MAX = 20;

/**
 * Adds `issues` (by field, why its value is unavailable or doubtful) to a message's `$declare` object. They are encoded as entries of
 * `units`; see ISSUE_PREFIX. `prefix` is prepended to each field's name.
 */
export function withIssues(declared: Declared, issues: Record<string, string> | undefined, prefix = ''): Declared {
  if (issues === undefined) return declared;
  const units = { ...declared.units };
  for (const [field, reason] of Object.entries(issues).slice(0, ISSUES_MAX))
    units[ISSUE_PREFIX + prefix + field] = reason;
  return { ...declared, units };
}

/** Splits a message into its values and their description. Undefined without a valid one; the key is then an ordinary field. */
export function readDeclared(json: Record<string, unknown>): (Sample & { values: typeof json }) | undefined {
  const declared = json[DECLARE_KEY] === undefined ? undefined : declaredSchema.safeParse(json[DECLARE_KEY]).data;
  if (declared === undefined) return undefined;
  const { isUnheard, ...sample } = declared;
  const issues = Object.entries(sample.units ?? {})
    .filter(([key]) => key.startsWith(ISSUE_PREFIX))
    .map(([key, reason]) => ({ field: key.slice(ISSUE_PREFIX.length), reason }));
  return {
    ...sample,
    issues,
    timing: isUnheard ? 'unheard' : undefined,
    values: { ...json, [DECLARE_KEY]: undefined },
  };
}
