import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  AccountDirectory,
  Authenticator,
  accountKeyOf,
  accountTopic,
  decodeAccount,
  encodeAccount,
  issuedPassword,
  releasePassword,
} from '../../../core/auth/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';

const KEY = 'a site key of some length';
const TOPIC = accountTopic('home', 'grafana');
const RECORD = { role: 'reader', passwordHash: 'scrypt$a$b', isRemoved: false, updatedMs: 2 } as const;

it('decodes a record, unknown fields included, only with its key and topic', () => {
  const payload = encodeAccount(KEY, TOPIC, { ...RECORD, future: ['tele/#'] });
  expect(payload.includes('scrypt')).toBe(false);
  expect(decodeAccount(accountKeyOf(KEY), TOPIC, payload)).toEqual({ ...RECORD, future: ['tele/#'] });
  expect(() => decodeAccount(accountKeyOf('another key'), TOPIC, payload)).toThrow();
  expect(() => decodeAccount(accountKeyOf(KEY), accountTopic('home', 'operator'), payload)).toThrow();
});

it('rejects a truncated or altered record', async () => {
  const payload = encodeAccount(KEY, TOPIC, RECORD);
  const property = fc.property(fc.nat(payload.length - 1), fc.integer({ min: 1, max: 255 }), (at, mask) => {
    expect(() => decodeAccount(accountKeyOf(KEY), TOPIC, payload.subarray(0, at))).toThrow();
    expect(() => decodeAccount(accountKeyOf(KEY), TOPIC, Buffer.from(payload.with(at, payload[at]! ^ mask)))).toThrow();
  });
  await fc.assert(property, { seed: 1 });
});

it('does not restore a removed user from an older record', () => {
  const directory = new AccountDirectory([{ username: 'grafana', role: 'reader', passwordHash: 'scrypt$c$d' }]);
  directory.setRecord('grafana', { ...RECORD, isRemoved: true, updatedMs: 3 });
  directory.setRecord('grafana', RECORD);
  expect(directory.users.size).toBe(0);
});

it('refuses downloads with a revoked password, also under the name it is derived from', () => {
  const authenticator = new Authenticator({ accounts: [], siteKey: KEY, clock: new VirtualClock() });
  const mayRead = (username: string, password: string) =>
    authenticator.mayReadReleases({ username, password: releasePassword(password) });
  const password = issuedPassword(KEY, 'd1', 100);
  expect(mayRead('d1', password)).toBe(true);
  authenticator.directory.setLockOut('d1', 101);
  expect(mayRead('d1', password)).toBe(false);
  expect(mayRead('issue/100/d1', password.replace('100.', ''))).toBe(false);
});
