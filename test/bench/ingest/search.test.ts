import { describe, expect, it } from 'vitest';
import { highestHeld, nextRate, type Tried } from './search.ts';

/** The rates tried against a system that sustains everything up to `limit`. */
function search(limit: number, first: number, halvings: number): number[] {
  const tried: Tried[] = [];
  for (let next = nextRate([], first, halvings); next !== undefined; next = nextRate(tried, first, halvings)) {
    tried.push({ perSecond: next, isHeld: next <= limit });
  }
  return tried.map(({ perSecond }) => perSecond);
}

describe('nextRate', () => {
  it('doubles until a rate is not sustained, then bisects', () => {
    expect(search(5_400, 1_000, 2)).toEqual([1_000, 2_000, 4_000, 8_000, 6_000, 5_000]);
  });

  it('decreases when the first rate is not sustained, then bisects', () => {
    expect(search(300, 1_000, 1)).toEqual([1_000, 500, 250, 375]);
  });

  it('ends when no rate is sustained', () => {
    expect(search(0, 4, 2)).toEqual([4, 2, 1]);
  });
});

describe('highestHeld', () => {
  it('is 0 when no rate was sustained', () => {
    expect(highestHeld([{ perSecond: 10, isHeld: false }])).toBe(0);
  });
});
