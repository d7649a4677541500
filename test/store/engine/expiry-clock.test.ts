import { beforeEach, expect, test } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { ExpiryClock } from '../../../store/engine/expiry-clock.ts';

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;

let clock: VirtualClock;
let expiry: ExpiryClock;
let told: number[];

beforeEach(() => {
  clock = new VirtualClock();
  told = [];
  expiry = new ExpiryClock({ clock, seenMs: clock.wallMs(), onAhead: (aheadMs) => told.push(aheadMs) });
});

test('continues from its last time while the clock is far ahead, and follows once it is corrected', () => {
  const startMs = clock.wallMs();
  clock.setWallMs(startMs + YEAR_MS);
  expect(expiry.nowMs()).toBe(startMs);
  clock.advance(HOUR_MS / 2);
  expect(expiry.nowMs()).toBe(startMs + HOUR_MS / 2);
  clock.setWallMs(startMs + HOUR_MS);
  expect(expiry.nowMs()).toBe(startMs + HOUR_MS);
  expect(told).toEqual([YEAR_MS]);
});

test('trusts a clock that has stayed ahead for an hour, per jump', () => {
  for (const years of [1, 2]) {
    clock.setWallMs(clock.wallMs() + YEAR_MS);
    expect(expiry.nowMs()).toBe(clock.wallMs() - YEAR_MS);
    clock.advance(HOUR_MS);
    expect(expiry.nowMs()).toBe(clock.wallMs());
    expect(told).toHaveLength(years);
  }
});

test('trusts a clock that is set back, or ahead by less than an hour, at once', () => {
  for (const stepMs of [-YEAR_MS, HOUR_MS]) {
    clock.setWallMs(clock.wallMs() + stepMs);
    expect(expiry.nowMs()).toBe(clock.wallMs());
  }
  expect(told).toEqual([]);
});
