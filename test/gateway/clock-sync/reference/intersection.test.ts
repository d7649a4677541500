import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type Intersection,
  type Interval,
  intersectionOf,
} from '../../../../gateway/clock-sync/reference/intersection.ts';

const UTC_MINUS_MONOTONIC_MS = 1_790_000_000_000;

function interval(source: string, offsetMs: number, uncertaintyMs: number): Interval {
  return { source, offsetMs: UTC_MINUS_MONOTONIC_MS + offsetMs, uncertaintyMs };
}

function agreed(intervals: Interval[]): Extract<Intersection, { kind: 'agreed' }> {
  const agreement = intersectionOf(intervals);
  if (agreement.kind !== 'agreed') throw new Error(`It is ${agreement.kind}.`);
  return agreement;
}

describe('the intersection', () => {
  it('of no intervals is empty', () => expect(intersectionOf([])).toEqual({ kind: 'nothing' }));

  it('of one interval is that interval', () => {
    expect(agreed([interval('a', 3, 2)])).toEqual({
      kind: 'agreed',
      offsetMs: UTC_MINUS_MONOTONIC_MS + 3,
      uncertaintyMs: 2,
      truechimers: ['a'],
      falsetickers: [],
    });
  });

  it('of two that overlap is the overlap', () => {
    const { offsetMs, uncertaintyMs, falsetickers } = agreed([interval('a', 0, 2), interval('b', 3, 2)]);
    // The intervals overlap from 1 to 2.
    expect(offsetMs - UTC_MINUS_MONOTONIC_MS).toBeCloseTo(1.5, 3);
    expect(uncertaintyMs).toBeCloseTo(0.5, 3);
    expect(falsetickers).toEqual([]);
  });

  it('of two disjoint ones is a disagreement', () => {
    expect(intersectionOf([interval('a', 0, 2), interval('b', 5, 2)])).toEqual({ kind: 'disagreement' });
  });

  it('of two that touch is where they touch', () => {
    const { offsetMs } = agreed([interval('a', 0, 2), interval('b', 4, 2)]);
    expect(offsetMs - UTC_MINUS_MONOTONIC_MS).toBeCloseTo(2, 3);
  });

  it('of three that all differ is a disagreement', () => {
    expect(intersectionOf([interval('a', 0, 2), interval('b', 5, 2), interval('c', 10, 2)])).toEqual({
      kind: 'disagreement',
    });
  });

  it('names the one of three that contradicts the others, whichever it is', () => {
    const all = [interval('a', 0, 1), interval('b', 0.5, 1), interval('liar', -250, 1)];
    for (const order of [all, [...all].reverse(), [all[2], all[0], all[1]] as Interval[]]) {
      const { truechimers, falsetickers } = agreed(order);
      expect(truechimers.sort()).toEqual(['a', 'b']);
      expect(falsetickers).toEqual(['liar']);
    }
  });

  it('favours the most precise', () => {
    const { offsetMs, uncertaintyMs } = agreed([
      interval('near', 0, 0.1),
      interval('far', 5, 10),
      interval('off', -5, 10),
    ]);
    expect(Math.abs(offsetMs - UTC_MINUS_MONOTONIC_MS)).toBeLessThan(0.1);
    // If "near" is wrong, the true time can be anywhere in the other two's overlap.
    expect(uncertaintyMs).toBeGreaterThanOrEqual(5);
  });

  it('lies within a majority of intervals, even if the mean does not', () => {
    const { offsetMs, uncertaintyMs } = agreed([
      interval('a', 0, 1),
      interval('b', 0, 1),
      interval('c', 1.9, 1),
      interval('liar', 50, 1),
    ]);
    // Three of the four overlap from 0.9 to 1.
    expect(offsetMs - UTC_MINUS_MONOTONIC_MS).toBeCloseTo(0.9, 3);
    expect(uncertaintyMs).toBeCloseTo(0.1, 3);
  });

  it('is not skewed by two falsetickers of five that overlap the edge of two others', () => {
    // RFC 5905's algorithm would stop at one falseticker and pick 9 to 10, where four intervals overlap.
    const { offsetMs, uncertaintyMs } = agreed([
      interval('a', 0, 10),
      interval('b', 2, 10),
      interval('c', 0, 3),
      interval('liar 1', 9.5, 0.5),
      interval('liar 2', 9.5, 0.5),
    ]);
    expect(Math.abs(offsetMs - UTC_MINUS_MONOTONIC_MS)).toBeLessThanOrEqual(uncertaintyMs);
  });
});

describe('with any falsetickers', () => {
  const ms = (max: number) => fc.double({ min: -max, max, noNaN: true });
  const width = fc.double({ min: 0.01, max: 50, noNaN: true });
  const honest = fc.record({ uncertaintyMs: width, wrong: fc.double({ min: -1, max: 1, noNaN: true }) });
  /** Falsetickers are scattered, clustered, or placed at the edge of the honest intervals. */
  const lies = fc.oneof(
    fc.record({ kind: fc.constant('alone' as const), places: fc.array(ms(100), { minLength: 7, maxLength: 7 }) }),
    fc.record({ kind: fc.constant('together' as const), place: ms(100) }),
    fc.record({ kind: fc.constant('edges' as const), inside: fc.double({ min: 0, max: 1, noNaN: true }) }),
  );
  const scene = fc.record({
    honest: fc.array(honest, { minLength: 1, maxLength: 8 }),
    liars: fc.array(width, { maxLength: 7 }),
    lies,
  });

  /** The true offset is 0, and a majority of the sources is honest. */
  const scenes = scene.map(({ honest: all, liars, lies: how }) => {
    const told = all.map((it, k) => interval(`honest ${k}`, it.wrong * it.uncertaintyMs * 0.999, it.uncertaintyMs));
    const edge = Math.max(...told.map((it) => it.offsetMs + it.uncertaintyMs)) - UTC_MINUS_MONOTONIC_MS;
    const lied = liars.slice(0, all.length - 1).map((uncertaintyMs, k) => {
      const source = `liar ${k}`;
      if (how.kind === 'alone') return interval(source, how.places[k] ?? 0, uncertaintyMs);
      if (how.kind === 'together') return interval(source, how.place, uncertaintyMs);
      return interval(source, edge + uncertaintyMs * (1 - 2 * how.inside), uncertaintyMs);
    });
    return { told, lied };
  });
  /** The resolution of a double for current dates, plus a margin. */
  const ROUNDING_MS = 0.001;

  it('the stated interval contains the true time, and no honest source is rejected', async () => {
    let withFalsetickers = 0;
    await fc.assert(
      fc.property(scenes, ({ told, lied }) => {
        const { offsetMs, uncertaintyMs, truechimers, falsetickers } = agreed([...lied, ...told]);
        expect(Math.abs(offsetMs - UTC_MINUS_MONOTONIC_MS)).toBeLessThanOrEqual(uncertaintyMs + ROUNDING_MS);
        expect(falsetickers.filter((source) => source.startsWith('honest'))).toEqual([]);
        expect(truechimers.length + falsetickers.length).toBe(told.length + lied.length);
        if (falsetickers.length > 0) withFalsetickers += 1;
      }),
      { numRuns: 5_000 },
    );
    console.log('WITH', withFalsetickers);
    expect(withFalsetickers).toBeGreaterThan(500);
  });

  it('the stated interval stays within the honest sources', async () => {
    await fc.assert(
      fc.property(scenes, ({ told, lied }) => {
        const { offsetMs, uncertaintyMs } = agreed([...lied, ...told]);
        const low = Math.min(...told.map((it) => it.offsetMs - it.uncertaintyMs));
        const high = Math.max(...told.map((it) => it.offsetMs + it.uncertaintyMs));
        expect(offsetMs).toBeGreaterThanOrEqual(low - ROUNDING_MS);
        expect(offsetMs).toBeLessThanOrEqual(high + ROUNDING_MS);
        expect(uncertaintyMs).toBeLessThanOrEqual(high - low + ROUNDING_MS);
      }),
      { numRuns: 2_000 },
    );
  });
});
