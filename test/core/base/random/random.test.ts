import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';

describe('seededRandom', () => {
  it('gives the same numbers for the same seed, and others for another', () => {
    const numbers = (seed: string): number[] => {
      const random = seededRandom(seed);
      return Array.from({ length: 5 }, () => random.next());
    };
    expect(numbers('a')).toEqual(numbers('a'));
    expect(numbers('a')).not.toEqual(numbers('b'));
    // Pinned, because changing the algorithm would invalidate every seed in tests and reports.
    expect(numbers('lattice').map((x) => x.toFixed(6))).toMatchInlineSnapshot(`
      [
        "0.912173",
        "0.605548",
        "0.761795",
        "0.010445",
        "0.530715",
      ]
    `);
  });

  it('is uniform in [0, 1) and normal where specified', () => {
    const random = seededRandom(7);
    const uniform = Array.from({ length: 20_000 }, () => random.next());
    expect(Math.min(...uniform)).toBeGreaterThanOrEqual(0);
    expect(Math.max(...uniform)).toBeLessThan(1);
    expect(mean(uniform)).toBeCloseTo(0.5, 2);
    const normal = Array.from({ length: 20_000 }, () => random.gaussian());
    expect(mean(normal)).toBeCloseTo(0, 1);
    expect(mean(normal.map((x) => x * x))).toBeCloseTo(1, 1);
  });

  it('forks streams that do not depend on how much was drawn before', () => {
    const one = seededRandom(1);
    one.next();
    expect(one.fork('x').next()).toBe(seededRandom(1).fork('x').next());
  });
});

function mean(values: number[]): number {
  return values.reduce((total, value) => total + value, 0) / values.length;
}
