import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  type AccountChange,
  AccountDirectory,
  type AccountRecord,
  accountRecordSchema,
  accountTopic,
  changedRecord,
  encodeAccount,
  mergeRecords,
  NO_GRANTS,
} from '../../core/auth/index.ts';
import { applyAccountMessage, type CachedMessages, readAccountCache } from '../../core/site/accounts/index.ts';
import { readSecrets, readSiteName } from '../../core/site/local-mesh/index.ts';
import { migrateAccount } from '../../migrations/accounts.ts';
import { extractData, releases } from '../compatibility/releases.ts';
import { scratchFolder } from '../core/base/wal/support.ts';

const GROWER_SCOPE = { locations: ['Greenhouse'], devices: ['weather-*'] };

describe.each(releases('shop.tar.gz'))('the accounts of %s', (release) => {
  async function recorded() {
    const dataDir = await scratchFolder();
    extractData(release, dataDir, 'shop.tar.gz');
    const messages = readAccountCache(join(dataDir, 'gateway-1')) as CachedMessages;
    const keys = { site: readSiteName(dataDir), siteKey: readSecrets(dataDir)!.siteKey };
    const hear = (directory: AccountDirectory, heard: Iterable<[string, Buffer]> = messages): AccountDirectory => {
      for (const message of heard) applyAccountMessage({ ...keys, directory }, ...message);
      return directory;
    };
    return { ...keys, hear };
  }

  it('have their roles, scopes and passwords in plain records', async () => {
    const { users, records } = (await recorded()).hear(new AccountDirectory([]));
    const accessOf = (name: string) => [users.get(name)?.role, users.get(name)?.scope];
    expect(['grower', 'cook', 'keeper'].map(accessOf)).toEqual([
      ['staff', GROWER_SCOPE],
      ['reader', { locations: [], devices: ['freezer'] }],
      ['staff', undefined],
    ]);
    expect(records.get('grower')).toMatchObject({ role: 'staff', passwordHash: expect.stringMatching(/^scrypt\$/) });
    for (const record of records.values()) {
      expect(record).not.toHaveProperty('limited');
      expect(migrateAccount(record, accountRecordSchema)).toBe(record);
    }
  });

  it('undo no revocation when an offline node brings them back', async () => {
    const { site, siteKey, hear } = await recorded();
    const old = hear(new AccountDirectory([])).records.get('grower')!;
    const changes: Partial<AccountChange>[] = [
      { isRemoved: true, passwordHash: undefined },
      { passwordHash: 'scrypt$new' },
      { role: 'reader' },
      { scope: { locations: [], devices: ['weather-*'] } },
    ];
    const topic = accountTopic(site, 'grower');
    const messageOf = (record: AccountRecord): [string, Buffer][] => [[topic, encodeAccount(siteKey, topic, record)]];
    // The offline node may also have changed the account after the revocation, without having seen it.
    const edited = messageOf({ ...old, acl: { ...NO_GRANTS, publish: ['a'] }, updatedMs: old.updatedMs + 2_000 });
    for (const change of changes) {
      const updatedMs = old.updatedMs + 1_000;
      const record = changedRecord('grower', old, { role: 'staff', isRemoved: false, ...change, updatedMs });
      const { role, scope, passwordHash, isRemoved } = record;
      // Undefined stands for the recorded messages.
      for (const returning of [undefined, edited])
        for (const order of [
          [messageOf(record), returning],
          [returning, messageOf(record)],
        ]) {
          const directory = new AccountDirectory([]);
          for (const messages of order) hear(directory, messages);
          const user = directory.users.get('grower');
          expect(user && [user.role, user.scope, user.passwordHash]).toEqual(
            isRemoved ? undefined : [role, scope, passwordHash],
          );
        }
    }
  });
});

it.each([
  null,
  { role: 'operator' },
  { scope: null },
  { scope: { locations: 'x' } },
  { scope: { ...GROWER_SCOPE, exclude: ['a-1'] } },
  { passwordHash: 'plain' },
])('locks out a user whose disguised login has %j', (fault) => {
  const limited = fault && { role: 'reader', passwordHash: 'scrypt$hash', ...fault };
  const directory = new AccountDirectory([{ username: 'grower', role: 'reader', passwordHash: 'scrypt$hash' }]);
  const stored = { role: 'client', limited, isRemoved: false, updatedMs: 1 };
  directory.setRecord('grower', accountRecordSchema.parse(migrateAccount(stored, accountRecordSchema)));
  expect(directory.users.get('grower')).toBeUndefined();
});

it.each([null, 'text', [], { role: 'reader', passwordHash: 'scrypt$hash', limited: { role: 'staff' } }])(
  'leaves %j as it is',
  (value) => expect(migrateAccount(value, accountRecordSchema)).toBe(value),
);

describe('a record without revocations', () => {
  const untracked = (passwordHash: string, updatedMs: number): AccountRecord => ({
    role: 'reader',
    passwordHash,
    isRemoved: false,
    updatedMs,
  });

  it('changes the password of a user who was added again, although it has lost the removal', () => {
    const [earlier, later] = [{ ...untracked('scrypt$old', 20), removedMs: 10 }, untracked('scrypt$new', 30)];
    expect([mergeRecords(earlier, later), mergeRecords(later, earlier)]).toEqual([later, later]);
  });

  it('does not bring back a withdrawn grant', () => {
    const granted = { ...untracked('scrypt$old', 10), acl: { ...NO_GRANTS, publish: ['cmnd/#'] } };
    const change = { role: 'reader', isRemoved: false, acl: NO_GRANTS, updatedMs: 20 } as const;
    const merged = mergeRecords(changedRecord('ada', granted, change), { ...granted, updatedMs: 30 });
    expect(merged).toMatchObject({ acl: NO_GRANTS, updatedMs: 31 });
  });
});
