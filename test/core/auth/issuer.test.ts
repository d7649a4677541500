import { expect, it } from 'vitest';
import { AccountDirectory, changedRecord, issuerOf, isVoid, LOGIN_LINK_USER } from '../../../core/auth/index.ts';

function open() {
  const directory = new AccountDirectory([]);
  let updatedMs = 100;
  const write = (name: string, role: 'operator' | 'reader', isRemoved = false) =>
    directory.setRecord(
      name,
      changedRecord(name, undefined, { role, isRemoved, passwordHash: 'x', updatedMs: ++updatedMs }),
    );
  for (const name of ['operator', 'ada', 'bob']) write(name, 'operator');
  return { site: { keys: { siteKey: 'first' }, directory }, write };
}

it("voids a token for good at any change of its issuer's account, but not of another", () => {
  const { site, write } = open();
  const issuer = issuerOf('ada', site);
  write('bob', 'operator', true);
  expect(isVoid(issuer, 0, site)).toBe(false);
  write('ada', 'reader');
  write('ada', 'operator');
  expect(isVoid(issuer, 0, site)).toBe(true);
});

it("voids the login link's tokens at a new password of operator", () => {
  const { site, write } = open();
  const issuer = issuerOf(LOGIN_LINK_USER, site);
  expect(isVoid(issuer, 0, site)).toBe(false);
  write('operator', 'operator');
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
