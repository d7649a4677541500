import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { DelayQueue, type Line, networkSchema } from '../../../device-sim/network/index.ts';

function fixture(conditions: object | undefined) {
  const clock = new VirtualClock();
  const line: Line = { conditions: conditions && networkSchema.parse(conditions), freeAtMs: 0 };
  const startMs = clock.monotonicMs();
  const arrived: [string, number][] = [];
  const queue = new DelayQueue(line, {
    clock,
    random: seededRandom(1),
    deliver: (chunk) => arrived.push([chunk.toString(), clock.monotonicMs() - startMs]),
  });
  return { clock, line, queue, arrived };
}

describe('a queue of the simulated network', () => {
  it('forwards at once without impairments', () => {
    const { queue, arrived } = fixture(undefined);
    queue.push(Buffer.from('a'));
    expect(arrived).toEqual([['a', 0]]);
  });

  it('delays, and keeps the order whatever the jitter is', async () => {
    const { clock, queue, arrived } = fixture({ delayMs: 100, jitterMs: 50 });
    for (const text of 'abcdefgh') queue.push(Buffer.from(text));
    await clock.advance(99);
    expect(arrived).toEqual([]);
    await clock.advance(52);
    expect(arrived.map(([text]) => text).join('')).toBe('abcdefgh');
  });

  it('limits the bytes per second', async () => {
    const { clock, queue, arrived } = fixture({ bytesPerSecondMax: 10 });
    for (const text of ['12345', '67890']) queue.push(Buffer.from(text));
    await clock.advance(2_000);
    expect(arrived).toEqual([
      ['12345', 500],
      ['67890', 1_000],
    ]);
  });

  it('holds all while it is stalled, and loses nothing', async () => {
    const { clock, line, queue, arrived } = fixture({ state: 'stalled' });
    queue.push(Buffer.from('a'));
    await clock.advance(5_000);
    expect(arrived).toEqual([]);
    line.conditions = undefined;
    queue.settle();
    queue.push(Buffer.from('b'));
    expect(arrived.map(([text]) => text)).toEqual(['a', 'b']);
  });
});
