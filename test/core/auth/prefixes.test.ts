import { expect, it } from 'vitest';
import { type AccountRecord, changedRecord, mergeRecords, NO_GRANTS } from '../../../core/auth/index.ts';

const changed = (before: AccountRecord | undefined, updatedMs: number, prefixes?: string[]) =>
  changedRecord('backend', before, {
    role: 'reader',
    isRemoved: false,
    updatedMs,
    acl: { ...NO_GRANTS, ...(prefixes && { prefixes }) },
  });

it.each([
  { what: 'a revoked prefix', first: ['a/', 'b/'], earlier: ['a/'], later: ['a/', 'b/', 'c/'], merged: ['a/'] },
  { what: 'the first prefix, which confines', first: undefined, earlier: ['a/'], later: undefined, merged: ['a/'] },
  { what: 'two revocations', first: ['a/', 'b/'], earlier: ['a/'], later: ['b/'], merged: [] },
])('a later change on the other side of a partition does not undo $what', ({ first, earlier, later, merged }) => {
  const before = changed(undefined, 1, first);
  const [one, other] = [changed(before, 2, earlier), changed(before, 3, later)];
  expect([mergeRecords(one, other).acl?.prefixes, mergeRecords(other, one).acl?.prefixes]).toEqual([merged, merged]);
});
