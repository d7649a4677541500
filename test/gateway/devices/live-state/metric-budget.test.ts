import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/time/index.ts';
import { MetricBudget } from '../../../../gateway/devices/live-state/metric-budget.ts';

const emptyState = { doc: () => undefined, docs: () => [] } as unknown as ConstructorParameters<typeof MetricBudget>[0];
const names = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => prefix + at);

it('reserves half of the names for small devices, and always admits known ones', () => {
  const budget = new MetricBudget(emptyState, new VirtualClock(0), 200);
  expect(budget.admit('home/a', names('a', 150)).size).toBe(50);
  expect(budget.admit('home/b', names('b', 150)).size).toBe(150 - 64);
  expect(budget.admit('home/c', names('c', 36)).size).toBe(0);
  expect([...budget.admit('home/d', ['a0', 'temperature', 'new']).keys()]).toEqual(['new']);
});
