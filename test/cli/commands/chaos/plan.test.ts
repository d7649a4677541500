import { expect, test } from 'vitest';
import { planFaults } from '../../../../cli/commands/chaos/plan.ts';

const OPTIONS = { seed: 'a', faults: 20, wipeEvery: 5, freezeEvery: 3, damageEvery: 7, clockEvery: 4 };

test('the seed determines the plan', () => {
  expect(planFaults(OPTIONS)).toEqual(planFaults(OPTIONS));
  expect(planFaults({ ...OPTIONS, seed: 'b' })).not.toEqual(planFaults(OPTIONS));
});

test('wipes brokers and gateways in turn, and never the only store', () => {
  const wipes = planFaults(OPTIONS).filter(({ kind }) => kind === 'wipe');
  expect(wipes.map(({ target }) => target.split('-')[0])).toEqual(['broker', 'gateway', 'broker', 'gateway']);
});

test('a replicated drill also targets its third broker', () => {
  const targets = planFaults({ ...OPTIONS, faults: 60, ack: 'replicated' }).map(({ target }) => target);
  expect(targets).toContain('broker-3');
});

test('ten faults include every kind', () => {
  const kinds = planFaults({ ...OPTIONS, faults: 10 }).map(({ kind }) => kind);
  expect(kinds.join(' ')).toBe('kill kill freeze clock wipe freeze damage clock freeze wipe');
});

test('0 disables a kind of fault', () => {
  const kinds = planFaults({ ...OPTIONS, wipeEvery: 0, freezeEvery: 0, damageEvery: 0, clockEvery: 0 }).map(
    ({ kind }) => kind,
  );
  expect(new Set(kinds)).toEqual(new Set(['kill']));
});
