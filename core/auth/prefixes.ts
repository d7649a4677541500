import { z } from 'zod';
import { LatticeError } from '../base/errors/index.ts';
import type { Identity } from './accounts.ts';
import { grantsSchema } from './grants.ts';

/*
 * A prefix gives a reader or staff account the KV keys, locks, elections and shared state whose names start with it. Such an
 * account no longer reads the other names. Revoking its last prefix leaves an empty list, so that it does not get them back.
 */

const PREFIXES_MAX = 20;
/** The KV keys of Lattice itself, of the lock queues, and of the simulator's names, and the names of a hub's locks. */
const RESERVED = /^(lattice|lattice-sim|locks|withdrawn|elections|hub)\//;

const prefixSchema = z
  .string()
  .max(100)
  .regex(/^([\p{L}\p{N}_.-]+\/)+$/u, 'A prefix has letters, digits, _ . and -, and ends with a slash, as in orchard/.')
  .refine((prefix) => !RESERVED.test(prefix), 'This prefix is reserved for Lattice. Choose another.');

export const userAclSchema = grantsSchema.extend({
  prefixes: z
    .array(prefixSchema)
    .max(PREFIXES_MAX)
    .optional()
    .describe('The user may use the KV keys, locks and shared state under these, and no others.'),
});
export type UserAcl = z.infer<typeof userAclSchema>;

/** The `prefixes` of an ACL, to spread into it. Throws USAGE. */
export function validPrefixes(given: readonly string[] | undefined): Pick<UserAcl, 'prefixes'> {
  if (given === undefined) return {};
  const prefixes = [...new Set(given)];
  const issue = userAclSchema.shape.prefixes.safeParse(prefixes).error?.issues[0];
  if (issue === undefined) return { prefixes };
  throw new LatticeError('USAGE', `${prefixes[issue.path[0] as number] ?? 'Prefixes'}: ${issue.message}`);
}

/** The account's shortest prefix that covers the name. */
export function prefixOf(identity: Identity | undefined, name: string): string | undefined {
  return identity?.prefixes?.toSorted().find((prefix) => name.startsWith(prefix));
}

export function mayRead(identity: Identity | undefined, name: string): boolean {
  return identity?.prefixes === undefined || prefixOf(identity, name) !== undefined;
}

/** Throws PREFIX_NOT_GRANTED unless the caller is an operator, or has a prefix that covers the name. */
export function assertGranted(identity: Identity | undefined, name: string): void {
  if (identity?.role !== 'operator' && prefixOf(identity, name) === undefined) throw notGranted(identity, name);
}

export function notGranted(identity: Identity | undefined, name: string): LatticeError {
  const own = identity?.prefixes?.length ? `only names that start with ${identity.prefixes.join(' or ')}` : 'no prefix';
  const detail = `${identity?.username} was granted ${own}, and may not use ${JSON.stringify(name.slice(0, 200))}.`;
  return new LatticeError('PREFIX_NOT_GRANTED', detail);
}
