import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { inBuckets, newest, type Span, union, without } from '../../../../core/base/time/spans.ts';

/** Expands spans to the set of milliseconds that they cover. */
const timesOf = (spans: readonly Span[]): Set<number> =>
  new Set(spans.flatMap(([from, to]) => Array.from({ length: to - from }, (_, index) => from + index)));

describe('spans', () => {
  it('equal the sets they represent, after any additions and removals (seeds 1 to 200)', () => {
    for (let seed = 1; seed <= 200; seed++) {
      const random = seededRandom(seed);
      const some = (): Span => {
        const from = Math.floor(random.next() * 60);
        return [from, from + Math.floor(random.next() * 12)];
      };
      let spans: Span[] = [];
      const times = new Set<number>();
      for (let step = 0; step < 30; step++) {
        const span = some();
        if (random.next() < 0.6) {
          spans = union(spans, [span]);
          for (const time of timesOf([span])) times.add(time);
        } else {
          spans = without(spans, span);
          for (const time of timesOf([span])) times.delete(time);
        }
        expect(timesOf(spans), `seed ${seed}`).toEqual(times);
        for (const [index, [from]] of spans.entries()) {
          if (index > 0) expect(from, `seed ${seed}`).toBeGreaterThanOrEqual(spans[index - 1]![1]);
        }
      }
    }
  });

  it('close their smallest gap when there are too many', () => {
    const spans: Span[] = [
      [0, 10],
      [30, 40],
      [45, 50],
      [90, 95],
    ];
    expect(union(spans, [], 3)).toEqual([
      [0, 10],
      [30, 50],
      [90, 95],
    ]);
  });

  it('can be read in whole buckets, and newest first', () => {
    expect(inBuckets([[12, 21]], 10)).toEqual([[10, 30]]);
    expect(inBuckets([[10, 20]], 10)).toEqual([[10, 20]]);
    const spans: Span[] = [
      [0, 40],
      [60, 100],
    ];
    expect(newest(spans, [0, 200], 10)).toEqual([90, 100]);
    expect(newest(spans, [0, 70], 30)).toEqual([60, 70]);
    expect(newest(spans, [20, 60], 30)).toEqual([20, 40]);
    expect(newest(spans, [40, 60], 30)).toBeUndefined();
  });
});
