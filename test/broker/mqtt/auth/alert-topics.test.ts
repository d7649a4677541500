import { expect, it } from 'vitest';
import { buildAcl } from '../../../../broker/mqtt/auth/acl.ts';
import type { Role } from '../../../../core/auth/index.ts';

it.each<[Role, string[], boolean, boolean]>([
  ['gateway', [], true, false],
  ['operator', [], true, true],
  ['reader', [], false, true],
  ['device', [], false, false],
  ['device', ['#'], false, false],
  ['client', ['lattice/#'], false, false],
  ['client', ['lattice/alerts/#'], false, true],
])('a %s with the grants %j may publish alerts: %s; read them: %s', (role, filters, mayPublish, mayRead) => {
  const grants = { publish: filters, subscribe: filters, deny: [] };
  const acl = buildAcl({ site: 'home', identity: { username: 'x', role }, clientId: 'x', grants, rules: [] });
  const allowed = [acl.publish, acl.subscribe].map(({ allow }) =>
    allow.some((entry) => entry.matches('lattice/alerts/home/x')),
  );
  expect(allowed).toEqual([mayPublish, mayRead]);
});
