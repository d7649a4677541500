import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { watchUnreachable } from '../../../../gateway/pipeline/shards/index.ts';

it('reports a gateway only after an unbroken outage', async () => {
  const clock = new VirtualClock();
  const checks = [['a', 'b'], ['a'], ['a', 'b'], ['b']];
  const reports: string[][] = [];
  watchUnreachable({ clock, afterMs: 1_000, unreachable: () => checks.shift() ?? [] }, (names) => reports.push(names));
  while (checks.length > 0) {
    clock.advance(500);
    await new Promise(setImmediate);
  }
  expect(reports).toEqual([[], ['a'], ['a'], ['b']]);
});
