import { expect, test } from 'vitest';
import { planFaults } from '../../../../cli/commands/chaos/plan.ts';

const OPTIONS = { seed: 'a', faults: 20, wipeEvery: 5, freezeEvery: 3 };

test('the seed determines the plan', () => {
  expect(planFaults(OPTIONS)).toEqual(planFaults(OPTIONS));
  expect(planFaults({ ...OPTIONS, seed: 'b' })).not.toEqual(planFaults(OPTIONS));
});

test('wipes brokers and gateways in turn, and never the only store', () => {
  const wipes = planFaults(OPTIONS).filter(({ kind }) => kind === 'wipe');
  expect(wipes.map(({ target }) => target.split('-')[0])).toEqual(['broker', 'gateway', 'broker', 'gateway']);
});

test('0 disables a kind of fault', () => {
  const kinds = planFaults({ ...OPTIONS, wipeEvery: 0, freezeEvery: 0 }).map(({ kind }) => kind);
  expect(new Set(kinds)).toEqual(new Set(['kill']));
});
