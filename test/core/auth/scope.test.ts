import { expect, it } from 'vitest';
import {
  type AccountChange,
  AccountDirectory,
  type AccountRecord,
  Authenticator,
  accountRecordSchema,
  changedRecord,
  hashPassword,
  type ScopeFacts,
  scopeSchema,
  seesSite,
  signDelegation,
  verifyDelegation,
  visibility,
} from '../../../core/auth/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';

const scope = { locations: ['Greenhouse'], devices: ['*-1'] };
const passwordHash = 'scrypt$hash';
const changed = (before: AccountRecord | undefined, change: Partial<AccountChange>, name = 'grower') =>
  changedRecord(name, before, { role: 'reader', isRemoved: false, ...change, updatedMs: (before?.updatedMs ?? 0) + 1 });

function userOf(record: AccountRecord) {
  const directory = new AccountDirectory([{ username: 'grower', role: 'reader', passwordHash }]);
  directory.setRecord('grower', record);
  return directory.users.get('grower');
}

it('hides what a model reaches by spreading from the hidden devices along formulas', () => {
  const random = seededRandom(1);
  const pick = <T>(all: T[]): T => all[random.below(all.length)]!;
  const devices = ['a-1', 'a-2', 'b-2', 'c'];
  const series = devices.flatMap((device) => ['x', 'y'].map((metric): [string, string] => [device, metric]));
  for (let round = 0; round < 300; round++) {
    const facts: ScopeFacts = {
      locations: devices.map((device) => [device, pick(['GREENHOUSE', 'Greenhouse', 'Office'])]),
      formulas: Array.from({ length: round % 7 }, () => [...pick(series), [pick(series), pick(series)]]),
      renamed: [],
    };
    const places = new Map(facts.locations);
    const hidden = new Set(series.filter(([name]) => name !== 'a-1' && places.get(name) === 'Office').map(String));
    for (const _ of series)
      for (const [device, metric, inputs] of facts.formulas)
        if (inputs.some((input) => hidden.has(String(input)))) hidden.add(`${device},${metric}`);
    const sees = visibility(scope, facts);
    for (const suffix of ['', '~raw', '_text'])
      expect(new Set(series.filter(([device, metric]) => !sees(device, metric + suffix)).map(String))).toEqual(hidden);
  }
});

it('shows nothing to an empty scope, or before the facts are loaded', () => {
  expect(visibility({ locations: [], devices: [] }, { locations: [], formulas: [], renamed: [] })('a')).toBe(false);
  expect([visibility(scope, undefined)('a-1'), visibility(undefined, undefined)('a')]).toEqual([false, true]);
});

it.each([{ scope }, { role: 'staff' as const }])('stores %j as it is', (access) => {
  const record = changed(changed(undefined, { passwordHash }), access);
  const login = { role: 'reader', passwordHash, ...access };
  expect(record).toEqual({ ...login, isRemoved: false, revocations: expect.any(Array), updatedMs: 2 });
  expect(userOf(record)).toMatchObject(login);
});

it('keeps a scope through a password change, until it is lifted or the user is removed', () => {
  const record = changed(changed(undefined, { scope, passwordHash }), { passwordHash: 'scrypt$new' });
  expect(userOf(record)).toMatchObject({ scope, passwordHash: 'scrypt$new' });
  expect(changed(record, { scope: undefined })).toMatchObject({ role: 'reader', passwordHash: 'scrypt$new' });
  expect(changed(record, { isRemoved: true })).not.toHaveProperty('scope');
  expect(() => changed(record, { role: 'operator' })).toThrow('Only staff and readers');
  expect(() => changed(undefined, { scope }, 'reader')).toThrow('built-in');
});

it.each([
  ['reader', null],
  ['reader', { locations: 'x' }],
  ['staff', { ...scope, exclude: ['a-1'] }],
  ['operator', scope],
])('refuses a record with the role %s and the scope %j', (role, scope) => {
  expect(() => accountRecordSchema.parse({ role, scope, passwordHash, isRemoved: false, updatedMs: 1 })).toThrow();
});

it('ends a login when its scope changes, and gives the next one the new scope', async () => {
  const authenticator = new Authenticator({ accounts: [], clock: systemClock });
  const login = () => authenticator.login({ address: '127.0.0.1', username: 'grower', password: 'password' });
  const record = changed(undefined, { passwordHash: await hashPassword('password') });
  authenticator.directory.setRecord('grower', record);
  const first = await login();
  authenticator.directory.setRecord('grower', changed(record, { scope }));
  expect(first.outcome === 'known' && !authenticator.isCurrent(first.identity)).toBe(true);
  expect(await login()).toMatchObject({ identity: { scope } });
});

it('delegates a scope', () => {
  const [keys, request] = [{ siteKey: 'key' }, { method: 'GET', url: '/devices' }];
  const user = { username: 'grower', role: 'reader', isLocal: false, scope } as const;
  const header = signDelegation(keys, user, request);
  expect(verifyDelegation(keys, header, request)).toEqual(user);
});

it('keeps the own site and connected sites apart', () => {
  const [ofDevices, ofSites] = [scopeSchema.parse({ devices: ['*'] }), scopeSchema.parse({ sites: ['*o*'] })];
  expect(['shop', 'barn', 'home'].filter((site) => seesSite(ofSites, site, 'home'))).toEqual(['shop']);
  expect([seesSite(ofDevices, 'shop', 'home'), seesSite(undefined, 'shop', 'home')]).toEqual([false, true]);
  expect(visibility(ofSites, { locations: [['shop', 'shop']], formulas: [], renamed: [] })('shop')).toBe(false);
  expect(ofDevices).not.toHaveProperty('sites');
});
