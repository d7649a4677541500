import { describe, expect, test } from 'vitest';
import { codeOf } from '../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { RequestWindow } from '../../../core/coordination/request-window.ts';

const SIZE_MAX = 4;
const TIMES = { timeoutMs: 500 };

/** Tracks in-flight requests, which the test answers by hand. */
class Asked {
  readonly clock = new VirtualClock();
  readonly window = new RequestWindow(SIZE_MAX, this.clock);
  readonly underWay = new Map<number, () => void>();
  leftMs = 0;

  ask(times: { timeoutMs: number; signal?: AbortSignal } = TIMES): Promise<unknown> {
    return this.window.run(times, (sequence, leftMs) => {
      this.leftMs = leftMs;
      return new Promise<void>((resolve) => this.underWay.set(sequence, resolve));
    });
  }

  async answer(sequence: number): Promise<void> {
    this.underWay.get(sequence)?.();
    this.underWay.delete(sequence);
    await settled();
  }
}

/** Lets pending promise callbacks run. */
const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe('the window of requests', () => {
  test('admits no more than the state remembers, even if all arrive in one tick', async () => {
    const asked = new Asked();
    const answers = Array.from({ length: 10 }, () => asked.ask());
    expect([...asked.underWay.keys()]).toEqual([1, 2, 3, 4]);
    // The window is limited by the oldest open request, not by the count.
    await asked.answer(3);
    expect([...asked.underWay.keys()]).toEqual([1, 2, 4]);
    await asked.answer(1);
    expect([...asked.underWay.keys()]).toEqual([2, 4, 5]);
    for (let sequence = 2; sequence <= 10; sequence++) await asked.answer(sequence);
    await Promise.all(answers);
    expect(asked.underWay.size).toBe(0);
  });

  test('counts the time that a request has waited', async () => {
    const asked = new Asked();
    for (let nth = 0; nth < SIZE_MAX; nth++) void asked.ask({ timeoutMs: 10_000 });
    void asked.ask();
    asked.clock.advance(200);
    await asked.answer(1);
    expect(asked.leftMs).toBe(300);
  });

  test('assigns no number to one aborted just as its turn comes', async () => {
    const window = new RequestWindow(1, new VirtualClock());
    const caller = new AbortController();
    const untilAborted = (): Promise<void> =>
      new Promise((resolve) => caller.signal.addEventListener('abort', () => resolve()));
    const times = { ...TIMES, signal: caller.signal };
    const asked = [window.run(times, untilAborted), window.run(times, untilAborted)];
    caller.abort();
    await Promise.allSettled(asked);
    expect(await window.run(TIMES, async () => 'asked')).toBe('asked');
  });

  test('ends the wait on timeout or abort, without using a number', async () => {
    const asked = new Asked();
    for (let nth = 0; nth < SIZE_MAX; nth++) void asked.ask({ timeoutMs: 10_000 });
    const late = asked.ask().catch(codeOf);
    const caller = new AbortController();
    const givenUp = asked.ask({ timeoutMs: 10_000, signal: caller.signal }).catch(codeOf);
    caller.abort();
    expect(await givenUp).toBe('COORDINATION_UNAVAILABLE');
    asked.clock.advance(500);
    expect(await late).toBe('COORDINATION_UNAVAILABLE');
    void asked.ask();
    await asked.answer(1);
    expect([...asked.underWay.keys()]).toEqual([2, 3, 4, 5]);
  });
});
