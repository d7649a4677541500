import { afterEach, describe, expect, it, vi } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { SlewedClock } from '../../../core/device/clock-sync/mesh-time/index.ts';
import { Master } from '../../../gateway/clock-sync/core/master.ts';
import { sweep } from '../../support/tier.ts';
import { SCENARIOS, scenarioOf, simulateClock } from './index.ts';

const SEEDS = sweep(1, 4);

describe.each(SCENARIOS)('gateways that agree on time: %s', (scenario) => {
  it(`keep to the goal, say how far they may be off, and never go back (${SEEDS} seeds)`, () => {
    const spreads: number[] = [];
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { violation, counts } = simulateClock({
        seed,
        scenario,
        onSettled: ({ spreadMs }) => spreads.push(spreadMs),
      });
      expect(violation, `npm run simulate:clock -- --scenario ${scenario} --seed ${seed} --seeds 1`).toBeUndefined();
      expect(counts['looks']).toBeGreaterThan(50);
    }
    const goalMs = scenarioOf(scenario, seededRandom(0)).spreadGoalMs ?? Number.POSITIVE_INFINITY;
    spreads.sort((a, b) => a - b);
    expect(spreads[Math.floor(spreads.length * 0.99)]).toBeLessThanOrEqual(goalMs);
  });
});

it.each(sweep([1], [1, 2, 3, 4]))(
  'keeps all clocks within 1 ms of each other during master failovers (seed %i)',
  (seed) => {
    const { counts } = simulateClock({ seed, scenario: 'masterKilled' });
    expect(counts['masters']).toBeGreaterThan(20);
    expect(counts['looks']).toBeGreaterThan(50);
    expect(counts['spreadMaxUs']).toBeLessThan(1_000);
  },
);

it('accepts the forward step on the first sample of a reference', () => {
  const lines: string[] = [];
  const { violation } = simulateClock({ seed: 17, scenario: 'faults', onLine: (line) => lines.push(line) });
  expect(lines.some((line) => line.includes('"kind":"set"'))).toBe(true);
  expect(violation).toBeUndefined();
});

it('steps no clock that is nearly right when most gateways restart together (seed 325)', () => {
  const { violation, counts } = simulateClock({ seed: 325, scenario: 'faults' });
  expect(violation).toBeUndefined();
  expect(counts['looks']).toBeGreaterThan(50);
});

it('is deterministic for the same seed', () => {
  const lines: string[] = [];
  const first = simulateClock({ seed: 7, scenario: 'masterKilled', onLine: (line) => lines.push(line) });
  const second = simulateClock({ seed: 7, scenario: 'masterKilled' });
  expect(second.hash).toBe(first.hash);
  expect(second.events).toBe(first.events);
  expect(simulateClock({ seed: 8, scenario: 'masterKilled' }).hash).not.toBe(first.hash);
  expect(lines.some((line) => line.includes('"kind":"synchronised"'))).toBe(true);
});

describe('a planted bug is caught:', () => {
  afterEach(() => vi.restoreAllMocks());

  it('a clock that is set instead of slewed', () => {
    vi.spyOn(SlewedClock.prototype, 'follow').mockImplementation(function (this: SlewedClock, ...told) {
      this.step(...told);
    });
    expect(simulateClock({ seed: 1, scenario: 'lan' }).violation).toMatch(/was set again/);
  });

  it('an uncertainty that treats the target as the clock itself', () => {
    const honest = SlewedClock.prototype.at;
    vi.spyOn(SlewedClock.prototype, 'at').mockImplementation(function (this: SlewedClock, ms) {
      return { ...honest.call(this, ms), uncertaintyMs: this.targetUncertaintyMs(ms) };
    });
    expect(caught('reference')).toMatch(/off UTC|apart/);
  });

  it('a new master that treats the time it followed as exact', () => {
    const honest = Master.prototype.endRound;
    vi.spyOn(Master.prototype, 'endRound').mockImplementation(function (this: Master, nowMs) {
      return honest.call(this, nowMs).map(({ to, adjust }) => ({
        to,
        adjust: { ...adjust, quality: { ...adjust.quality, uncertaintyMs: 0.001, growthPpm: 0 } },
      }));
    });
    expect(caught('masterKilled')).toMatch(/apart/);
  });

  it('a master with a reference that reports only half of their lag to members', () => {
    const honest = Master.prototype.endRound;
    vi.spyOn(Master.prototype, 'endRound').mockImplementation(function (this: Master, nowMs) {
      return honest.call(this, nowMs).map(({ to, adjust }) => ({
        to,
        adjust: {
          ...adjust,
          target: { ...adjust.target, shownMs: adjust.target.shownMs - (adjust.correctionMs ?? 0) / 2 - 10 },
        },
      }));
    });
    expect(caught('reference')).toMatch(/off UTC|apart/);
  });
});

function caught(scenario: 'reference' | 'masterKilled'): string | undefined {
  for (let seed = 1; seed <= 5; seed++) {
    const { violation } = simulateClock({ seed, scenario });
    if (violation !== undefined) return violation;
  }
  return undefined;
}
