import { describe, expect, it } from 'vitest';
import { figuresOf } from './report.ts';
import { growthMs, type Trial } from './trial.ts';

const trial = (perSecond: number, isHeld: boolean, lost = 0): Trial => {
  return { perSecond, isHeld, acknowledged: 1_000, stored: 1_000 - lost, p50Ms: 20, p99Ms: 60 };
};

describe('figuresOf', () => {
  it('compares the highest sustained rates, and requires a factor of thirty', () => {
    const peers = [trial(1_000, true), trial(2_000, false, 130)];
    const [rate, p99, lost] = figuresOf([trial(16_000, true), trial(34_000, true)], peers);
    expect(rate).toMatchObject({ value: 34_000, peer: 1_000, ok: true, ratio: { median: 34 } });
    expect(p99).toMatchObject({ value: 60, ok: true });
    expect(lost).toMatchObject({ value: 0, peer: 130, ok: true });
    expect(figuresOf([trial(29_000, true)], peers)[0]).toMatchObject({ ok: false });
  });

  it('misses its goals when no rate was sustained or an acknowledged reading is not stored', () => {
    expect(figuresOf([trial(1_000, true)], [trial(500, false)])[0]).toMatchObject({ ok: false, ratio: null });
    expect(figuresOf([trial(1_000, false, 1)], undefined).map(({ ok }) => ok)).toEqual([false, false, false]);
  });
});

describe('growthMs', () => {
  it('is how much later the last third is than the first', () => {
    const sightings = Array.from({ length: 30 }, (_, tsMs) => ({ tsMs, latencyMs: tsMs < 15 ? 10 : 400 }));
    expect(growthMs(sightings.toReversed())).toBe(390);
  });
});
