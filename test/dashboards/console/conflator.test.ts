import { expect, it } from 'vitest';
import { VirtualClock } from '../../../core/time/index.ts';
import { Conflator } from '../../../dashboards/console/feed/conflator.ts';

it('keeps the count, the latest value and the order of a removal under load', () => {
  const clock = new VirtualClock(0);
  const delivered: string[] = [];
  const conflator = new Conflator(clock, (topic, payload, count) => delivered.push(`${topic} ${payload} x${count}`));
  const add = (topic: string, value: number) => conflator.add(topic, Buffer.from(`${value}`));
  for (let value = 1; value <= 5_000; value++) add('a/state', value);
  expect(delivered.splice(0)).toHaveLength(1_000);

  add('a/removed', 0);
  add('b/state', 1);
  add('b/state', 2);
  clock.advance(500);
  add('b/state', 3);
  expect(delivered).toEqual(['a/state 5000 x4000', 'a/removed 0 x1', 'b/state 2 x2', 'b/state 3 x1']);
});
