import { describe, expect, it } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { Circuit } from '../../../../gateway/pipeline/replication/circuit.ts';
import { Pacer } from '../../../../gateway/pipeline/replication/pacer.ts';

const STEP_MS = 50;

describe('Pacer', () => {
  const pacer = () => new Pacer({ ratePerSecondMin: 1_000, ratePerSecondMax: 10_000, latencyMsMax: 200 });

  it('lets a burst through and then holds to the rate', () => {
    const paced = pacer();
    expect(paced.take(500, 0)).toBe(0);
    expect(paced.take(100, 0)).toBeCloseTo(100);
    // The wait has refilled the bucket.
    expect(paced.take(100, 100)).toBeCloseTo(100);
  });

  it('goes up by steps while the store answers quickly, and down by a third when it does not or live readings wait', () => {
    const paced = pacer();
    for (let write = 0; write < 20; write++) paced.note(10, false);
    expect(paced.ratePerSecond).toBe(10_000);
    paced.note(300, false);
    expect(paced.ratePerSecond).toBeCloseTo(7_000);
    paced.note(10, true);
    expect(paced.ratePerSecond).toBeCloseTo(4_900);
    for (let write = 0; write < 20; write++) paced.note(300, false);
    expect(paced.ratePerSecond).toBe(1_000);
  });
});

/** Advances time in steps, letting promises settle in between. */
async function pass(clock: VirtualClock, durationMs: number): Promise<void> {
  for (let passedMs = 0; passedMs < durationMs; passedMs += STEP_MS) {
    clock.advance(STEP_MS);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

describe('Circuit', () => {
  it('allows one trial request at a time while the target is down, with backoff, and all once it is back', async () => {
    const clock = new VirtualClock();
    const states: boolean[] = [];
    const circuit = new Circuit({
      clock,
      random: seededRandom(1),
      backoffMsMin: 100,
      backoffMsMax: 1_000,
      onState: (isUp) => states.push(isUp),
    });
    let isAway = true;
    let attempts = 0;
    const attempt = async (): Promise<string> => {
      attempts++;
      if (isAway) throw new LatticeError('STORE_UNREACHABLE', 'away');
      return 'stored';
    };
    const never = new AbortController().signal;
    const all = Promise.all(Array.from({ length: 5 }, () => circuit.run(attempt, never)));
    await pass(clock, 60_000);
    // Five initial attempts, then one retry at a time, at most a second apart.
    expect(attempts).toBeGreaterThan(60);
    expect(attempts).toBeLessThan(250);
    expect(circuit.isUp).toBe(false);
    isAway = false;
    await pass(clock, 1_100);
    expect(await all).toEqual(Array(5).fill('stored'));
    expect(states).toEqual([false, true]);
  });

  it('ends with the signal', async () => {
    const clock = new VirtualClock();
    const circuit = new Circuit({
      clock,
      random: seededRandom(1),
      backoffMsMin: 100,
      backoffMsMax: 1_000,
      onState: () => {},
    });
    const ended = new AbortController();
    const runs = [0, 1].map(() => circuit.run(() => Promise.reject(new Error('away')), ended.signal));
    await pass(clock, 10_000);
    ended.abort();
    expect(await Promise.all(runs)).toEqual([undefined, undefined]);
  });
});
