import { expect, it } from 'vitest';
import { aclRuleSchema } from '../../../../broker/config/acl.ts';
import { incompleteDenies } from '../../../../broker/mqtt/auth/index.ts';
import { AccountDirectory } from '../../../../core/auth/index.ts';

const directory = new AccountDirectory([
  { username: 'rex', role: 'reader', passwordHash: '' },
  { username: 'display', role: 'client', passwordHash: '' },
]);

it.each([
  [{ users: ['display', 'rex'] }, ['rex']],
  [{ roles: ['reader'] }, ['rex']],
  [{ users: ['display'] }, []],
  [{ users: ['rex'], roles: ['device'] }, []],
  [{ users: ['rex'], access: 'publish' }, []],
  [{ users: ['rex'], deny: '$SYS/#' }, []],
  [{}, []],
])('reports a broker rule only if it is meant to hide devices from a reader: %j', (rule, users) => {
  const findings = incompleteDenies([aclRuleSchema.parse({ deny: 'tele/safe/#', ...rule })], directory);
  expect(findings.map(({ subject }) => subject['user'])).toEqual(users);
});
