import { expect, it } from 'vitest';
import { encryptDestinations } from '../../../../gateway/features/notifications/channels/index.ts';
import { Contacts } from '../../../../gateway/features/notifications/contacts/contacts.ts';
import { ruleCoverage } from '../../../../gateway/features/problems/rules.ts';

const KEYS = { siteKey: 'k'.repeat(43), previousSiteKeys: [] };
const secretOf = (...topics: string[]) =>
  encryptDestinations(
    topics.map((topic) => ({ channel: 'webhook', url: `https://phone.example/${topic}` })),
    KEYS,
  );
const NO_DATA = { code: 'ALERT_NO_DATA', rule: 'rule' };

it.each([
  [NO_DATA, {}, 'told'],
  [NO_DATA, { contacts: ['alias'] }, 'told'],
  [NO_DATA, { contacts: [], destinations: [{}, {}], secret: secretOf('bob', 'ann') }, 'told'],
  [NO_DATA, { contacts: [], escalations: [{ contact: 'owner' }], secret: secretOf('bob') }, undefined],
  [{ code: 'NODE_DOWN', part: 'broker-2' }, { condition: { kind: 'node down' } }, 'told'],
  [{ code: 'NODE_DOWN', part: 'broker-3' }, { condition: { kind: 'node down' } }, undefined],
  [{ code: 'AUTOMATION_FAULT', automation: 'heater' }, { condition: { kind: 'automation fault' } }, 'pending'],
  [{ code: 'DISK_FILLING', part: 'gateway-2' }, {}, 'told'],
  [{ code: 'DISK_FULL', part: 'gateway-2' }, {}, undefined],
])('finds whether a rule reports %j, case %#', (problem, rule, expected) => {
  const mirror = {
    rules: new Map([
      [
        'rule',
        {
          name: 'rule',
          condition: { kind: 'disk' },
          contacts: ['owner'],
          destinations: [],
          escalations: [],
          secret: secretOf(),
          ...rule,
        },
      ],
    ]),
    contacts: new Map(['owner', 'alias'].map((name) => [name, { secret: secretOf('ann') }])),
    alertsOf: () => Object.entries({ 'gateway-2': { phase: 'firing', sinceMs: 0 }, heater: { phase: 'pending' } }),
  };
  const service = { host: { mirror }, contacts: new Contacts({} as never, mirror as never, { keys: KEYS } as never) };
  const site = { nodeOf: (part: string) => part.replace(/^\w+-/, 'node-'), nowMs: 86_400_000 };
  expect(ruleCoverage(mirror as never, service as never, 'owner', site)({ ...problem, reason: '' })).toBe(expected);
});
