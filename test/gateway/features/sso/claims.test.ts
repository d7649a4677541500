import { expect, it } from 'vitest';
import { groupsOf, needsUserInfo } from '../../../../gateway/features/sso/claims.ts';

const email = 'owner@farm.example';
const phone_number = '+15550100';

it.each<[string, Record<string, unknown>[], string[]]>([
  ['email', [{ email, email_verified: true }], [email]],
  ['email', [{ email, email_verified: 'true' }], [email]],
  ['email', [{ email }, { email, email_verified: true }], [email]],
  ['email', [{ email, email_verified: false }], []],
  ['email', [{ email, email_verified: 'false' }], []],
  ['email', [{ email }], []],
  ['email', [{ email }, { email: 'other@farm.example', email_verified: true }], []],
  ['email', [{ email_verified: true }, { email }], []],
  ['phone_number', [{ phone_number, phone_number_verified: true }], [phone_number]],
  ['phone_number', [{ phone_number, email_verified: true }], []],
  ['preferred_username', [{ preferred_username: email, email: email.toUpperCase(), email_verified: false }], []],
  ['team', [{ team: 'growers', team_verified: false }], []],
  ['groups', [{ email, email_verified: false }, { groups: ['growers', 7] }], ['growers', '7']],
  ['groups', [{ groups: [] }, { groups: ['growers'] }], []],
])('reads the claim %s of %j as %j', (claim, sources, groups) => {
  expect(groupsOf(sources, claim).groups).toEqual(groups);
});

it('asks for UserInfo only if the ID token lacks the claim or its proof', () => {
  const tokens = [{}, { email }, { email, email_verified: false }];
  expect(tokens.map((token) => needsUserInfo(token, 'email'))).toEqual([true, true, false]);
  expect(needsUserInfo({ preferred_username: email }, 'preferred_username')).toBe(true);
  expect(needsUserInfo({ groups: [] }, 'groups')).toBe(false);
});
