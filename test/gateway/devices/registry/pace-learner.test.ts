import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { learnedLimitMs } from '../../../../core/protocol/liveness/index.ts';
import { PaceLearner } from '../../../../gateway/devices/registry/pace-learner.ts';
import { sweep } from '../../../support/tier.ts';

const [S, MINUTE, HOUR, DAY] = [1_000, 60_000, 3_600_000, 86_400_000];

/**
 * Simulates a sensor for `forMs`, and counts the gaps that pass its limit, and the changes of the saved pace. `next` returns the gap before
 * each reading, and the reading's value. Every 20 days, the learner restarts from the saved pace.
 */
function live({ next, kind = 'continuous', sendsOnChange = false, forMs = 365 * DAY }, seed = 1) {
  const random = seededRandom(`pace-${seed}`);
  const chance = () => (random.below(1e9) + 1) / 1e9;
  let [learner, outages, writes, highestMs, last] = [new PaceLearner(undefined, 0), 0, 0, 0, undefined];
  for (let atMs = 0, count = 0; atMs < forMs; count++) {
    const [[gapMs, value], { pace }] = [next(chance, atMs, count), learner];
    highestMs = Math.max(highestMs, learnedLimitMs(pace, kind));
    if (gapMs > learnedLimitMs(pace, kind)) outages++;
    if ((atMs % (20 * DAY)) + gapMs > 20 * DAY) learner = new PaceLearner(pace, atMs);
    atMs += gapMs;
    learner.note(atMs, { value, isBundled: false, isUnchanged: value === last, sendsOnChange });
    last = value;
    if (learner.pace !== pace) writes++;
  }
  return { outages, writes, highestMs, limitMs: learnedLimitMs(learner.pace, kind), ...learner.pace };
}

const noise = (chance) => Math.round(chance() * 8) / 10;
const every =
  (ms, loss = 0) =>
  (chance) => [ms * (1 + Math.floor(Math.log(chance()) / Math.log(loss))) + chance() * 100, noise(chance)];
const atRandom =
  (meanMs, maxMs = Infinity) =>
  (chance, _, count) => [Math.min(maxMs, -meanMs * Math.log(chance())), count % 2];

describe.each(sweep([1], [1, 2, 3, 4, 5, 6, 7, 8]))('a year (seed %i)', (seed) => {
  it.each([
    ['each second', { next: every(S), forMs: DAY }, 3 * MINUTE],
    ['each minute, losing 1%', { next: every(MINUTE, 0.01) }, 11 * MINUTE],
    ['each 10 minutes', { next: every(10 * MINUTE) }, 35 * MINUTE],
    ['each hour', { next: every(HOUR) }, 3.5 * HOUR],
    ['each 2 hours', { next: every(2 * HOUR) }, 3.5 * HOUR],
    ['each 3 hours', { next: every(3 * HOUR) }, 3.5 * HOUR],
    ['on change, and at least hourly', { next: atRandom(20 * MINUTE, HOUR), sendsOnChange: true }, 3.5 * HOUR],
    ['only on change', { next: atRandom(10 * MINUTE) }, 3.5 * HOUR],
    ['that it is dry each hour', { next: () => [HOUR, false], kind: 'state', sendsOnChange: true }, 3.5 * HOUR],
    [
      'a door that stays shut for weeks',
      { next: (chance, _, count) => [chance() < 0.01 ? 30 * DAY : 10 * S, count % 2 === 0], kind: 'state' },
      Infinity,
    ],
  ])('has no outage for a sensor that reports %s, which is still missed in time', (_, sensor, withinMs) => {
    const { outages, limitMs, writes } = live(sensor, seed);
    expect(outages).toBe(0);
    expect(limitMs).toBeLessThanOrEqual(withinMs);
    expect(writes).toBeLessThan(365 * 20);
  });

  it('has at most one outage for a sensor that loses 20%', () => {
    const { outages, limitMs } = live({ next: every(5 * MINUTE, 0.2) }, seed);
    expect(outages).toBeLessThanOrEqual(1);
    expect(limitMs).toBeLessThanOrEqual(2 * HOUR);
  });

  it.each([2 * MINUTE, 10 * MINUTE, HOUR, DAY])('of outages never raises the ceiling of a sensor at %i ms', (ms) => {
    // Every other fortnight, most gaps are outages, of up to 300 intervals.
    const next = (chance, atMs, count) =>
      every(count > 31 && atMs % (28 * DAY) < 14 * DAY && chance() < 0.7 ? ms * Math.ceil(300 ** chance()) : ms)(
        chance,
      );
    expect(live({ next }, seed).highestMs).toBeLessThanOrEqual(3.5 * Math.max(HOUR, ms));
  });
});

it('misses a daily sensor once, before its interval is known', () => {
  expect(live({ next: every(DAY) })).toMatchObject({ outages: 1, intervalMs: DAY, limitMs: 3.5 * DAY });
});

it.each([3, 20])('takes a burst of %i readings for one report', (size) => {
  const next = (chance, _, count) => [count % size ? S : 15 * MINUTE, noise(chance)];
  expect(live({ next, forMs: 9 * DAY })).toMatchObject({ outages: 0, intervalMs: 15 * MINUTE });
});

it.each([[[DAY]], [[S, 2 * S, DAY]], [[MINUTE, MINUTE, MINUTE, DAY]]])(
  'forgets the gaps %j of pairing a sensor',
  (gaps) => {
    const next = (chance, _, count) => every(gaps[count] ?? 10 * MINUTE)(chance);
    expect(live({ next, forMs: DAY + 15 * MINUTE }).limitMs).toBeLessThanOrEqual(3.5 * HOUR);
    expect(live({ next, forMs: DAY + 3 * HOUR }).limitMs).toBe(35 * MINUTE);
  },
);

it.each([40 * MINUTE, 2 * HOUR, 8 * HOUR])('never learns a nightly dropout of %i ms', (lengthMs) => {
  const next = (chance, atMs) => [atMs % DAY === 12 * HOUR ? lengthMs : 10 * MINUTE, noise(chance)];
  expect(live({ next })).toMatchObject({ outages: 365, limitMs: 35 * MINUTE });
});

it.each([
  [S, HOUR, 3],
  [HOUR, MINUTE, 0],
  [HOUR, 6 * HOUR, 18],
])('follows a change of interval from %i to %i ms', (fromMs, toMs, outages) => {
  const next = (chance, _, count) => every(count < 100 ? fromMs : toMs)(chance);
  expect(live({ next, forMs: 20 * DAY })).toMatchObject({ outages, limitMs: 3.5 * toMs });
});

it.each([
  ['an idle washer', true, (chance, _, count) => [count % 500 ? 10 * S : 7 * DAY, count % 500 < 494 ? chance() : 0]],
  ['a motion sensor', false, (_, __, count) => [count % 20 ? 30 * S : 3 * DAY, 1]],
])('does not miss %s that repeats itself before it rests', (_, sendsOnChange, next) => {
  expect(live({ sendsOnChange, next, kind: 'state' }).outages).toBe(0);
});
