import { z } from 'zod';
import { LatticeError } from '../base/errors/index.ts';

const FILTER_BYTES_MAX = 1_024;
export const GRANT_FILTERS_MAX = 1_000;

/** Returns why the filter is invalid in an ACL, or undefined. */
export function aclFilterFault(filter: string): string | undefined {
  if (filter === '' || Buffer.byteLength(filter) > FILTER_BYTES_MAX) return `must be 1 to ${FILTER_BYTES_MAX} bytes`;
  if (/\p{Cc}/u.test(filter)) return 'must not contain control characters';
  if (/[^/][+#]|\+[^/]|#./s.test(filter)) return 'may use + only as a whole level, and # only as the last level';
  if (/^\$(share|shard|feed)(\/|$)/.test(filter))
    return 'must name the topics themselves, without $share, $shard or $feed';
  return undefined;
}

export const aclFilterSchema = z.string().superRefine((filter, context) => {
  const message = aclFilterFault(filter);
  if (message !== undefined) context.addIssue({ code: 'custom', message });
});

const filters = z.array(aclFilterSchema).max(GRANT_FILTERS_MAX).default([]);

/** An account's own ACL, on top of its role. In a filter, `%u` is the username and `%c` the client id. */
export const grantsSchema = z.object({ publish: filters, subscribe: filters, deny: filters });
export type Grants = z.infer<typeof grantsSchema>;

export const NO_GRANTS: Grants = { publish: [], subscribe: [], deny: [] };

export function mergeGrants(...all: Partial<Record<keyof Grants, readonly string[] | undefined>>[]): Grants {
  const union = (key: keyof Grants): string[] => [...new Set(all.flatMap((grants) => grants[key] ?? []))];
  return { publish: union('publish'), subscribe: union('subscribe'), deny: union('deny') };
}

/** Merges ACLs. Throws USAGE if the result is invalid. */
export function validGrants(...all: Parameters<typeof mergeGrants>): Grants {
  const grants = mergeGrants(...all);
  const issue = grantsSchema.safeParse(grants).error?.issues[0];
  if (issue === undefined) return grants;
  const [key, index] = issue.path as [keyof Grants, number?];
  const subject = index === undefined ? 'list:' : `filter ${JSON.stringify(grants[key][index])}`;
  throw new LatticeError('USAGE', `The ${key} ${subject} ${issue.message}.`);
}

export function filtersOverlap(a: string, b: string): boolean {
  if (a.startsWith('$') !== b.startsWith('$')) return false;
  const [left, right] = [a.split('/'), b.split('/')];
  for (let at = 0; at < Math.max(left.length, right.length); at++) {
    const pair = [left[at], right[at]];
    if (pair.includes('#')) return true;
    if (pair.includes(undefined) || (pair[0] !== pair[1] && !pair.includes('+'))) return false;
  }
  return true;
}
