import { expect, it } from 'vitest';
import {
  type AccountChange,
  AccountDirectory,
  changedRecord,
  createSigningKey,
  hashPassword,
} from '../../../../core/auth/index.ts';
import { DAY_MS, VirtualClock } from '../../../../core/base/time/index.ts';
import { Collection, restoredEntry } from '../../../../gateway/collections/index.ts';
import { COLLECTIONS } from '../../../../gateway/features/collections.ts';
import { RECOVERY_CODES, recoveryCodes } from '../../../../gateway/features/users/recovery-codes.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';

const [FIRST, SECOND] = [await hashPassword('the same password'), await hashPassword('the same password')];
const INVALID = { code: 'ACCOUNT_NOT_FOUND' };

async function open() {
  const [clock, directory] = [new VirtualClock(), new AccountDirectory([])];
  const group = new MemoryCoordinator(new MemoryStore(new VirtualClock()));
  const author = { name: 'gateway', key: createSigningKey() };
  const codes = recoveryCodes(new Collection(RECOVERY_CODES, { group, clock, author }), clock, directory);
  const write = (change: Partial<AccountChange>) => {
    const base = { role: 'operator', passwordHash: FIRST, isRemoved: false, updatedMs: directory.version + 1 } as const;
    directory.setRecord('ada', changedRecord('ada', undefined, { ...base, ...change }));
  };
  write({});
  const create = () => codes.create('ada', codes.credentialOf('ada') as string);
  return { clock, group, codes, write, create, code: await create() };
}

it('accepts a code as it is read from paper, ten years later, until it is replaced', async () => {
  const { clock, codes, code, create } = await open();
  expect(code).toMatch(/^(\w{4}-){5}\w{4}$/);
  await clock.advance(3_650 * DAY_MS);
  expect(await codes.userOf(code.toLowerCase().replaceAll('-', ' ').replaceAll('0', 'o').replaceAll('1', 'l'))).toBe(
    'ada',
  );
  await create();
  await expect(codes.userOf(code)).rejects.toMatchObject(INVALID);
});

it.each<[string, Partial<AccountChange>[]]>([
  ['a new password', [{ passwordHash: SECOND }]],
  ['a demotion', [{ role: 'staff' }]],
  ['a removal', [{ isRemoved: true }]],
  ['a new user of the same name and password', [{ isRemoved: true }, { passwordHash: SECOND }]],
])('refuses a code after %s', async (_, changes) => {
  const { codes, code, write } = await open();
  changes.forEach(write);
  await expect(codes.userOf(code)).rejects.toMatchObject(INVALID);
  await expect(codes.claim('ada', code)).rejects.toMatchObject(INVALID);
});

it('admits one use at a time, and another if that set no password', async () => {
  const { clock, codes, code } = await open();
  const results = await Promise.allSettled([codes.claim('ada', code), codes.claim('ada', code)]);
  expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  await clock.advance(60_000);
  await codes.claim('ada', code);
});

it.each(['restore', 'separate', 'rollback'] as const)('stores only hashes, and drops them at a %s', async (cause) => {
  const { group, code } = await open();
  const entry = (await group.get(`${RECOVERY_CODES.prefix}ada`))!;
  for (const secret of [code, code.replaceAll('-', ''), FIRST]) expect(entry.value).not.toContain(secret);
  expect(restoredEntry(COLLECTIONS, entry, cause)).toEqual([]);
});
