import { expect, it } from 'vitest';
import {
  type AccountChange,
  AccountDirectory,
  changedRecord,
  issuerOf,
  isVoid,
  LOGIN_LINK_USER,
} from '../../../core/auth/index.ts';

function open() {
  const directory = new AccountDirectory([]);
  let updatedMs = 100;
  const edit = (name: string, change: Partial<AccountChange>) => {
    const all = { role: 'operator', isRemoved: false, ...change, updatedMs: ++updatedMs } as const;
    directory.setRecord(name, changedRecord(name, directory.basisOf(name), all));
  };
  const write = (name: string, role: 'operator' | 'reader', isRemoved = false) => edit(name, { role, isRemoved });
  for (const name of ['operator', 'ada', 'bob']) edit(name, { passwordHash: 'x' });
  return { site: { keys: { siteKey: 'first' }, directory }, write, edit };
}

it("keeps a token when its issuer's account is rewritten with the same login, as at a single sign-on", () => {
  const { site, edit } = open();
  const issuer = issuerOf('ada', site);
  edit('ada', { sso: { groups: ['admins', 'choir'] } });
  expect(isVoid(issuer, 0, site)).toBe(false);
});

it('voids a token when its issuer is removed and added again with the same password hash', () => {
  const { site, write } = open();
  const issuer = issuerOf('ada', site);
  write('ada', 'operator', true);
  write('ada', 'operator');
  expect(isVoid(issuer, 0, site)).toBe(true);
});

it('voids a token at a password change by release 0.6.0, which notes no revocation', () => {
  const { site } = open();
  const issuer = issuerOf('ada', site);
  site.directory.setRecord('ada', { ...site.directory.records.get('ada')!, passwordHash: 'y', updatedMs: 200 });
  expect(isVoid(issuer, 0, site)).toBe(true);
});

it("voids a token for good at a change of its issuer's role, but not of another account", () => {
  const { site, write } = open();
  const issuer = issuerOf('ada', site);
  write('bob', 'operator', true);
  expect(isVoid(issuer, 0, site)).toBe(false);
  write('ada', 'reader');
  write('ada', 'operator');
  expect(isVoid(issuer, 0, site)).toBe(true);
});

it("voids the login link's tokens at a new password of operator", () => {
  const { site, edit } = open();
  const issuer = issuerOf(LOGIN_LINK_USER, site);
  expect(isVoid(issuer, 0, site)).toBe(false);
  edit('operator', { passwordHash: 'y' });
  expect(isVoid(issuer, 0, site)).toBe(true);
});

it('accepts no token while revocations may be missing', () => {
  const { site } = open();
  site.directory.isComplete = false;
  expect(isVoid(issuerOf('ada', site), 0, site)).toBe(true);
});

it('voids a token without an issuer at a later rotation, or a later removal of any operator', () => {
  const { site, write } = open();
  const keys = { siteKey: 'second', previousSiteKeys: [{ siteKey: 'first', replacedMs: 50 }] };
  expect([40, 60].map((issuedMs) => isVoid({}, issuedMs, { ...site, keys }))).toEqual([true, false]);
  write('rita', 'reader', true);
  expect(isVoid({}, 60, site)).toBe(false);
  write('bob', 'operator', true);
  expect([60, 200].map((issuedMs) => isVoid({}, issuedMs, site))).toEqual([true, false]);
});
