import { describe, expect, it } from 'vitest';
import { SWIM_DEFAULTS } from '../../../../../gateway/cluster/membership/core/index.ts';
import { LocalHealth } from '../../../../../gateway/cluster/membership/core/local-health.ts';
import {
  confirmationsNeeded,
  Suspicion,
  suspicionTimeoutMs,
} from '../../../../../gateway/cluster/membership/core/suspicion.ts';

describe('the time-out of a suspicion', () => {
  it.each([
    [2, 0, 750],
    [3, 0, 4_500],
    [3, 1, 750],
    [10, 3, 750],
    [100, 0, 9_000],
    [100, 1, 5_250],
    [100, 3, 1_500],
    [100, 7, 1_500],
  ])('among %i, with %i confirmations: %i ms', (members, confirmations, ms) => {
    expect(suspicionTimeoutMs(members, confirmations, SWIM_DEFAULTS)).toBeCloseTo(ms, 6);
  });

  it('needs no more confirmations than there are others', () => {
    expect([1, 2, 3, 4, 5, 100].map((members) => confirmationsNeeded(members, SWIM_DEFAULTS))).toEqual([
      0, 0, 1, 2, 3, 3,
    ]);
  });

  it('falls with each member that confirms, which counts once', () => {
    const suspicion = new Suspicion(SWIM_DEFAULTS, 100, 'a', 1_000);
    expect(suspicion.deadlineMs).toBeCloseTo(10_000, 6);
    expect(suspicion.confirm('a')).toBe(false);
    expect(suspicion.confirm('b')).toBe(true);
    expect(suspicion.confirm('b')).toBe(false);
    expect(suspicion.deadlineMs).toBeCloseTo(6_250, 6);
    expect([suspicion.confirm('c'), suspicion.confirm('d'), suspicion.confirm('e')]).toEqual([true, true, false]);
    expect(suspicion.deadlineMs).toBeCloseTo(2_500, 6);
  });

  it('expires early when the port refuses, and is extended by a process stall', () => {
    const suspicion = new Suspicion(SWIM_DEFAULTS, 3, 'a', 1_000);
    suspicion.refused(1_500);
    suspicion.refused(9_000);
    expect(suspicion.deadlineMs).toBe(1_500);
    suspicion.postpone(300);
    expect(suspicion.deadlineMs).toBe(1_800);
  });
});

describe('LocalHealth', () => {
  it('stays between 0 and its limit', () => {
    const health = new LocalHealth(8);
    health.note(-1);
    expect([health.score, health.multiplier]).toEqual([0, 1]);
    for (let failed = 0; failed < 5; failed++) health.note(3);
    expect([health.score, health.multiplier]).toEqual([8, 9]);
    health.note(-1);
    expect(health.score).toBe(7);
  });
});
