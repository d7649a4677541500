import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { BACKOFF, backoffMs } from '../../../../core/base/time/index.ts';
import { ConnectGate } from '../../../../core/device/link/index.ts';

describe('retry backoff', () => {
  it('doubles up to its limit, half of it jitter', () => {
    const random = seededRandom(1);
    for (let attempt = 0; attempt < 12; attempt++) {
      const ceilingMs = Math.min(BACKOFF.lastMs, BACKOFF.firstMs * 2 ** attempt);
      const waits = Array.from({ length: 200 }, () => backoffMs(attempt, random));
      expect(Math.min(...waits)).toBeGreaterThanOrEqual(ceilingMs / 2);
      expect(Math.max(...waits)).toBeLessThanOrEqual(ceilingMs);
      expect(Math.max(...waits) - Math.min(...waits)).toBeGreaterThan(ceilingMs / 4);
    }
  });
});

describe('the connect gate', () => {
  it('admits up to the limit, the others in order, and frees each slot once', async () => {
    const gate = new ConnectGate(2);
    const entered: number[] = [];
    const leave: (() => void)[] = [];
    const all = [0, 1, 2, 3].map(async (i) => {
      leave[i] = await gate.enter();
      entered.push(i);
    });
    await Promise.all(all.slice(0, 2));
    expect(entered).toEqual([0, 1]);
    leave[1]?.();
    leave[1]?.();
    await all[2];
    expect(entered).toEqual([0, 1, 2]);
    leave[0]?.();
    await all[3];
    expect(entered).toEqual([0, 1, 2, 3]);
  });
});
