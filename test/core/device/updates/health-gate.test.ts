import { expect, it } from 'vitest';
import { GATE_LIMITS, HealthGate } from '../../../../core/device/updates/health-gate.ts';

it.each([
  ['passes a slow sensor whose only reading came before a reconnection', 6, 'well'],
  ['fails a release that has no reading acknowledged on any connection', 5, 'unwell'],
])('%s', (_, acknowledged, type) => {
  const gate = new HealthGate(GATE_LIMITS, 0);
  gate.linkUp(1_000, 5);
  gate.linkDown();
  gate.linkUp(20_000, acknowledged);
  expect(gate.look(40_000, acknowledged)).toBeUndefined();
  expect(gate.look(GATE_LIMITS.withinMs, acknowledged)?.type).toBe(type);
});
