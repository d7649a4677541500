import { expect, it } from 'vitest';
import { savedSpans } from '../../broker/feed/input-rules.ts';
import { RuleHistory } from '../../core/inputs/index.ts';
import { migrateRule } from '../../migrations/input-rules.ts';

const RULE = {
  topic: '{device}/{metric}',
  format: 'json',
  device: '{device}',
  rename: {},
  scale: {},
  offset: {},
  units: {},
};

it('moves `yields` into the rule', () => {
  const migrated = migrateRule({ rule: RULE, yields: true, addedMs: 1, by: 'olga' });
  expect(migrated).toEqual({ rule: { ...RULE, yields: true }, addedMs: 1, by: 'olga' });
  for (const other of [migrated, { rule: RULE }, { yields: true }, null]) expect(migrateRule(other)).toBe(other);
});

it('applies a saved rule to the same messages', () => {
  const spans = [
    { rule: RULE, from: 0, until: 5 },
    { rule: RULE, yields: true, from: 5 },
  ];
  const state = { retained: { matching: () => [{ payload: Buffer.from(JSON.stringify(spans)) }] } };
  const history = new RuleHistory(savedSpans(state, { site: 'home', id: 'b1' }, 100));
  expect([history.at(4), history.at(5)]).toEqual([[RULE], [{ ...RULE, yields: true }]]);
});
