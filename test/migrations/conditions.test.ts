import { expect, it } from 'vitest';
import { parseCondition, type Threshold } from '../../gateway/features/alerts/core/index.ts';
import { migratedAuditDetails } from '../../migrations/alerts.ts';
import { migratedEntries } from '../../migrations/kv.ts';

const RULES = {
  'lattice/alerts/v1/rules/a': { device: '*', silences: [] },
  'lattice/automations/v1/rules/a': { onEnter: [] },
};

/** The rule as it is read, for alerts and for automations. A second migration must change nothing. */
function migrated(rule: object): { when: string; until?: string }[] {
  const entries = Object.entries(RULES).map(([key, rest]) => ({ key, value: JSON.stringify({ ...rest, ...rule }) }));
  const once = migratedEntries(entries);
  expect(migratedEntries(once)).toEqual(once);
  return once.map(({ value }) => JSON.parse(value));
}

it.each([
  ['a+b > 1', 'a+b', 1],
  ['abs(t) > 5', 'abs(t)', 5],
  ['P(W)>=1e3', 'P(W)', 1_000],
  ['temp@1m < -2', 'temp@1m', -2],
  ['-x > 1', '-x', 1],
  ['a`b > 1', 'a`b', 1],
  ['mode = heat+fan', 'mode', 'heat+fan'],
  ['user != a@b.org', 'user', 'a@b.org'],
  ['mode == @eco', 'mode', '@eco'],
  ['probe-1 > 5', 'probe-1', 5],
  ['t\u00a0>\u00a05', 't', 5],
  ['not > 5', 'not', 5],
  ['−x > 1', '−x', 1],
  ['(a:b == open)', '(a:b', 'open)'],
  ['"air temp" > 30', 'air temp', 30],
])('keeps the meaning that 0.7.0 gave %s', (old, metric, limit) => {
  for (const { when, until } of migrated({ when: old, until: old })) {
    const { inputs, checks } = parseCondition(when) as Threshold;
    expect([inputs, checks[0].limit, until]).toEqual([[{ metric }], limit, when]);
  }
});

it.each([
  '(abs(t) > 5)',
  '(t@outside == x)',
  'abs(t - u) > 5',
  't > @max',
  't > t@outside+1',
  'a+b > 1 or c > 1',
  'probe-1 > 5',
  'disk > 80%',
  'silent',
])('leaves %s as it is', (when) => {
  expect(migrated({ when })).toMatchObject([{ when }, { when }]);
});

it.each([
  ['disk > "80%"', { kind: 'disk', limit: 80 }],
  ['anomaly"air temp"', { kind: 'anomaly', metric: 'air temp' }],
  ['a-b > - 5', { inputs: [{ metric: 'a' }, { metric: 'b' }] }],
  ['error != -', { checks: [{ limit: '-' }] }],
])('reads %s without a migration', (when, condition) => {
  expect(parseCondition(when)).toMatchObject(condition);
});

it("leaves today's rules alone", () => {
  expect(migrated({ when: 'abs(t) > 5', syntax: 2 })).toMatchObject([{ when: 'abs(t) > 5' }, { when: 'abs(t) > 5' }]);
});

it('makes the conditions of old alerts and audit entries readable', () => {
  const bucket = { key: 'lattice/alerts/v1/state/a/0', value: JSON.stringify({ when: 'P(W) > 1', alerts: [] }) };
  expect(JSON.parse(migratedEntries([bucket])[0].value).when).toBe('"P(W)" > 1');
  expect(migratedAuditDetails('alert.edit', { when: 'P(W) > 1', until: 'abs(t) < 1' })).toEqual({
    when: '"P(W)" > 1',
    until: 'abs(t) < 1',
  });
});
