import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { Counter } from '../../../../core/history/consumption/counter.ts';
import { WINDOW } from '../../../../core/history/consumption/window.ts';
import { eventLine, readEvents } from '../../../../core/history/index.ts';
import { SEED } from '../../../support/seed.ts';
import { collect } from '../collect.ts';
import { consumption, DAY_MS, HOUR_MS, type Options, type Reading, START_MS } from './site.ts';

type Case = { id: string; metric: string; values: number[]; hours?: number[]; days: unknown[]; orNames?: string };
const CASES: Case[] = JSON.parse(readFileSync(new URL('counters.json', import.meta.url), 'utf8'));

/** Turns values into readings at the given hours, or else 5 minutes apart. */
const timed = (values: number[], hours?: number[]): Reading[] =>
  values.map((value, at) => [START_MS + Math.round((hours?.[at] ?? at / 12) * HOUR_MS), value]);
const series = (length: number, valueAt: (at: number) => number): number[] =>
  Array.from({ length }, (_, at) => Number(valueAt(at).toFixed(6)));
const repeated = (times: number, ...values: number[]): number[] => Array.from({ length: times }, () => values).flat();
const caseOf = (name: string): Reading[] =>
  CASES.flatMap(({ id, values, hours }) => (id === name ? timed(values, hours) : []));

describe.each([false, true])('reported faults (only rollups left: %s)', (isExpired) => {
  it.each(CASES)('$id', async ({ id, metric, days, orNames }) => {
    const found = await consumption(caseOf(id), { metric, isExpired });
    expect(found.amounts).toEqual(orNames ? [null] : days);
    expect(found.days.at(-1)?.note).toMatch(orNames ? 'unknown-kind' : isExpired ? /glitch|jump/ : 'glitch');
    expect(found.warning).toMatch(orNames ? 'lattice metric set meter energy --kind' : /^$/);
  });

  it('adds up amounts', async () => {
    expect((await consumption(caseOf('half-hourly'), { kind: 'amount', isExpired })).amounts).toEqual([12]);
  });

  it("gives a net meter's import, export and net", async () => {
    const flows = isExpired
      ? { note: expect.stringContaining('estimated') }
      : { imported: 8, exported: 4, note: 'partial' };
    expect((await consumption(caseOf('net-meter'), { kind: 'net', isExpired })).days).toMatchObject([
      { amount: 4, ...flows },
    ]);
  });
});

describe('a total whose kind is guessed', () => {
  it.each<[string, number[], number, string]>([
    ['more wrong readings than right ones', [110, 110.05, ...repeated(200, 151.2), 110.3], 0.3, 'glitch'],
    [
      'a long thousandfold run',
      series(200, (at) => (37 + at / 100) * (at > 2 && at < 197 ? 1_000 : 1)),
      1.99,
      'glitch',
    ],
    [
      'a long run of thousandths',
      series(200, (at) => (37 + at / 100) / (at > 2 && at < 197 ? 1_000 : 1)),
      1.99,
      'outage',
    ],
    ['a digit that is read too high', series(200, (at) => 37 + at / 50 + Number(at > 9 && at < 150)), 3.98, 'glitch'],
    ['a digit that is read too low', series(200, (at) => 37 + at / 50 - Number(at > 9 && at < 150)), 3.98, 'outage'],
    ['different high values', [110, 110.05, 110.1, 151, 900, 130, 4_000, 110.3, 110.35], 0.35, 'glitch'],
    ['rising wrong values', [110, 110.05, 120, 130, 140, 150, 110.3, 110.35], 0.35, 'glitch'],
    [
      'garbage while the load rises',
      [1, 1.01, 1.02, 8e5, 19e5, 9e5, 9.1e5, 2e5, 18e5, 16e5, 9e5, 17e5, 8e4, 2, 2.05],
      1.05,
      'glitch',
    ],
    ['different low values', [110, 110.05, 110.1, 11, 90, 0, 45, 110.3, 110.35], 0.35, 'outage'],
    ['a glitch that ends a little lower', [110, 110.05, 110.1, 151, 151, 110.09, 110.15], 0.15, 'glitch'],
    ['a huge glitch at night', [2_702.1, 2_702.7, 2_702.7, 705_389.44, 10_733_178.44, 2_702.7], 0.6, 'glitch'],
    [
      'frequent slips in the last digits',
      series(61, (at) => 300 + at / 100 + ([0, 0, 0.03, 0, 0, -0.03][at % 6] ?? 0)),
      0.6,
      'glitch',
    ],
    ['high, then low', [110, 110.05, 110.1, 9_999, 9_999, 0, 0, 110.3, 110.35], 0.35, 'glitch'],
    ['low, then high', [110, 110.05, 110.1, 0, 0, 9_999, 9_999, 110.3, 110.35], 0.35, 'outage'],
    ['a glitch in every third reading', series(62, (at) => (at % 3 === 2 ? 151.2 : 110 + at / 20)), 3.05, 'glitch'],
    ['a zero in every other reading', series(61, (at) => (at % 2 ? 0 : 110 + at / 20)), 3, 'outage'],
    ['a small glitch of a large total', [81_000, 81_000.1, 81_005, 81_005, 81_000.4, 81_000.5], 0.5, 'glitch'],
    ['a glitch of a new meter', [0, 0.05, 0.1, 41, 41, 0.25, 0.3], 0.3, 'glitch'],
    ['a glitch after a reset', [110, 110.1, 0, 0.1, 0.2, 0.3, 151, 151, 0.6, 0.7], 0.8, 'glitch'],
    ['a glitch before a reset', [110, 110.1, 110.2, 9_151, 9_151, 0, 0.1, 0.2], 0.4, 'jump'],
    ['a glitch of an idle meter', [110, 110, 110, 151, 151, 110, 110], 0, 'glitch'],
    ['dropouts of an idle meter', [...repeated(5, ...repeated(20, 110), 0), 110], 0, 'outage'],
    ['flicker of an idle meter', repeated(20, 100, 99.9), 0, 'outage'],
    ['wrong first readings', [151.2, 151.2, 110.1, 110.15, 110.2], 0.1, 'jump'],
    ['zeros before the first reading', [0, 0, 37.05, 37.06, 37.07], 0.02, 'jump'],
    ['a leap that nothing contradicts yet', [110, 110.05, 110.1, 151.2], 41.2, 'steep'],
    ['a low value after a real leap', [5, 5.01, 5.02, 16, 16.01, 16.02, 9, 16.04], 11.04, 'outage'],
    ['a reset after each session', repeated(9, 0, 0, 1, 2, 3, 4, 5, 5), 45, 'reset'],
  ])('is right across %s', async (_, values, amount, note) => {
    expect((await consumption(timed(values))).days).toMatchObject([{ amount, note: expect.stringContaining(note) }]);
  });

  it.each<[string, number[], number?]>([
    ['single tips of a rain gauge', repeated(40, 0, 0.2)],
    ['tips from the first reading on', repeated(40, 0.2, 0, 0)],
    ['steady rain', [0, 0, ...repeated(40, 0.2), 0, 0]],
    ['five amounts', [0.21, 0.18, 0.25, 0.4, 0.31], 0.5],
    ['six amounts', [120, 340, 90, 410, 220, 150], 0.5],
    ['one shower', [0, 0, 0.2, 0.4, 0.2, 0, 0]],
    ['a smooth load', series(48, (at) => 0.3 + 0.2 * Math.sin(at / 7.6)), 0.5],
    ['a base load with peaks', repeated(6, 0.1, 0.1, 0.1, 0.9, 0.9), 0.5],
    ['a nearly even load', repeated(8, 0.3, 0.31, 0.29, 0.3, 0.32, 0.28), 0.5],
    ['amounts per day', [12, 14, 11, 13, 15, 9, 12, 16, 13, 12], 24],
    ['amounts per month', [410, 380, 330, 260, 210, 190, 200, 205, 240, 300], 730],
    ['a meter that only exports', series(50, (at) => 9_000 - at / 10)],
    ["a battery's charge", series(200, (at) => 6 + 4 * Math.sin(at / 20))],
  ])('gives no figure for %s', async (_, values, hours = 1 / 12) => {
    const found = await consumption(
      timed(
        values,
        series(values.length, (at) => at * hours),
      ),
      { metric: 'rain' },
    );
    expect([...new Set(found.amounts)]).toEqual([null]);
    expect(found.warning).toContain('--kind');
  });

  it('gives a figure once the kind is stated, and doubts a total that keeps falling', async () => {
    const found = await consumption(timed(series(50, (at) => 9_000 - at / 10)), { kind: 'total' });
    expect(found.days).toMatchObject([{ amount: 0, note: expect.stringContaining('doubtful') }]);
    expect(found.warning).toContain('--kind');
    expect((await consumption(timed(repeated(40, 0, 0.2)), { request: { kind: 'amount' } })).amounts).toEqual([8]);
  });
});

describe('amounts that are read as a total', () => {
  it.each<[Options['kind'], number[]]>([
    [undefined, [0, ...repeated(40, 0.2)]],
    [undefined, repeated(40, 0.2)],
    [undefined, [...repeated(20, 200), ...repeated(20, 300)]],
    ['net', [0, ...repeated(40, 0.2)]],
    ['net', caseOf('half-hourly').map(([, value]) => value)],
    ['net', repeated(8, 0.3, 0.31, 0.29, 0.3, 0.32, 0.28)],
    ['net', series(48, (at) => 300 + 200 * Math.sin(at / 7.6))],
  ])('are doubtful (kind %s, case %#)', async (kind, values) => {
    const { days, warning } = await consumption(timed(values), { kind });
    expect(days).toMatchObject([{ amount: expect.any(Number), note: expect.stringContaining('doubtful') }]);
    expect(warning).toMatch(/is doubtful.*--kind/);
  });

  it.each<[Options['kind'], number]>([
    [undefined, 8_100],
    [undefined, 0],
    ['net', 8_100],
    ['total', 0.2],
  ])('differ from an idle meter (kind %s, at %d)', async (kind, value) => {
    expect((await consumption(timed(repeated(600, value)), { kind })).days[1]).toMatchObject({ amount: 0, note: '' });
  });
});

it("notes a net meter's short gap across midnight", async () => {
  const hours = series(200, (at) => at / 2).filter((hour) => Math.abs(hour - 48) >= 1);
  const { days } = await consumption(
    timed(
      hours.map((hour) => 900 + hour),
      hours,
    ),
    { kind: 'net' },
  );
  expect(days.slice(1, 4).map(({ note }) => note)).toEqual(['estimated', 'estimated', '']);
});

it.each([0, 0.1, 1])('counts the rise of a daily total that never restarts, and wakes up %d higher', async (rise) => {
  const values = [0, 3, 6, 9, 12, 12 + rise, 14, 16, 18, 19, 19 + rise, 21, 22, 23, 24];
  const hours = series(15, (at) => 24 * Math.floor(at / 5) + 8 + 2 * (at % 5));
  const { amounts, days } = await consumption(timed(values, hours), { metric: 'energy_today' });
  expect([amounts, days[1]?.note]).toEqual([[12, 7, 5], 'estimated']);
});

describe('a daily total', () => {
  it.each<[string, number[], number[], number]>([
    ['repeats yesterday several times', [32, 32.1, 32.2, 32.3, 33, 36, 40], [12, 12, 12, 12, 0.5, 4, 7], 7],
    ['wakes up a little above yesterday', [32, 32.1, 36, 40], [12.1, 0, 4, 7], 7],
    ['repeats yesterday, and then passes it', [32, 38, 40], [12, 13, 15], 15],
    ['has only repeated yesterday so far', [32], [12], 0],
    ['wakes up with 0, then yesterday', [31, 32, 32.1, 32.2, 36, 40], [0, 12, 12, 0, 4, 7], 7],
    ['wakes up with an error code', [32, 32.1, 34, 36, 40], [6_553.5, 0, 2, 4, 7], 7],
    ['wakes up late, above yesterday', [38, 39, 40], [13, 14, 15], 15],
    ['restarts after midnight', [23.9, 24.5, 25, 36, 40], [12, 12, 0, 4, 7], 7],
    ['restarts late, and passes yesterday in one step', [20, 25, 30, 36, 40], [12, 12, 0, 16, 20], 20],
    ['reports 0 from dusk', [32, 34, 36, 40, 42, 44], [0, 2, 4, 7, 0, 0], 7],
    ['drops to 0 at noon', [32, 34, 36, 36.1, 36.2, 40], [0, 2, 4, 0, 4.1, 7], 7],
  ])('is right if it %s', async (_, hours, values, today) => {
    const readings = timed([0, 3, 6, 9, 12, ...values], [8, 10, 12, 14, 16, ...hours]);
    expect((await consumption(readings, { metric: 'energy_today' })).amounts).toEqual([12, today]);
  });
});

it.each<[string, number[], number, number]>([
  ['a run of high values', [900, 901, 902, 5_000, 5_000, 903, 901], 3, 2],
  ['zeros', [900, 901, 900, 0, 0, 0, 898, 899], 2, 3],
  ['a reset', [900, 901, 902, 0, 1, 0, -1], 3, 2],
  ['a total below 0', [2, 1, 0, -1, -2, -1], 1, 4],
  ['a new meter', [900, 901, 50_000, 49_999], 1, 1],
  ['a cloud after a quiet night', [900, 900.01, 900.02, 899.02, 900.02, 899.02, 898.02, 899.02], 2.02, 3],
])('a net meter is right across %s', async (_, values, imported, exported) => {
  expect((await consumption(timed(values), { kind: 'net' })).days).toMatchObject([{ imported, exported }]);
});

describe('hourly readings of a stated kind', () => {
  const days = async (kind: Options['kind'], valueAt: (hour: number, day: number) => number) => {
    const values = series(120, (at) => valueAt(at % 24, Math.floor(at / 24)));
    return (await consumption(timed(values, [...values.keys()]), { kind })).days.slice(1, -1);
  };
  const each = (note: string, more: object = {}) => Array(3).fill({ note: expect.stringContaining(note), ...more });
  const sun = (hour: number): number => Math.min(10, Math.max(0, hour - 7));

  it("do not take a net meter's daily reset for export", async () =>
    expect(await days('net', sun)).toMatchObject(each('reset', { amount: 10, exported: 0 })));

  it("skip a net meter's zeros at night, also if they come first", async () =>
    expect(await days('net', (hour, day) => (hour < 6 || hour > 19 ? 0 : 500 + 10 * day + sun(hour)))).toMatchObject(
      each('outage', { amount: 10, exported: 0 }),
    ));

  it('are doubtful if amounts are declared as a total', async () =>
    expect(await days('total', (hour) => [0.2, 0.5, 0.3, 0.9, 0.4, 0.6][hour % 6]!)).toMatchObject(each('doubtful')));

  it("note that a daily total's last hour is missing", async () =>
    expect(await days('daily', (hour) => hour)).toMatchObject(each('gap', { amount: 23 })));

  it("count a daily total's only step if its clock is ahead", async () =>
    expect(await days('daily', (hour) => (hour > 7 && hour < 22 ? 3 : 0))).toMatchObject(each('reset', { amount: 3 })));

  it('note each error code among amounts', async () =>
    expect(await days('amount', (hour) => (hour === 9 ? 65_535 : 1))).toMatchObject(each('steep')));
});

describe('a backfill across a new calibration is no consumption', () => {
  // Computes a meter's consumption when its readings from index 20 on arrive after a calibration change, and so are stored calibrated.
  const backfill = async (length: number, scale: number, offset: number, isExpired = false) => {
    const readings = timed(series(length, (at) => 5_000 + at)).map(
      ([timeMs, raw], at): Reading => (at < 20 ? [timeMs, raw] : [timeMs, raw * scale + offset, raw]),
    );
    const calibrations = () => [{ scale, offset, fromMs: START_MS + 5 * HOUR_MS }];
    return (await consumption(readings, { calibrations, isExpired })).amounts;
  };
  it.each([0.5, 50, -50, -5_000])('with an offset of %d', async (offset) => {
    expect([await backfill(41, 1, offset), await backfill(101, 1, offset)]).toEqual([[40], [100]]);
  });
  it('with a scale', async () => expect(await backfill(41, 2, 0)).toEqual([19 + 2 * 21]));
  it.each([500, -500])('from rollups, with an offset of %d', async (offset) =>
    expect(await backfill(101, 1, offset, true)).toEqual([100]),
  );
});

it('keeps the days between resets of a meter whose load comes in bursts', async () => {
  const random = seededRandom(SEED);
  let [total, sum, isOn] = [0, 0, false];
  const readings = Array.from({ length: 20_000 }, (_, at): Reading => {
    if (random.next() < (isOn ? 0.2 : 0.003)) isOn = !isOn;
    const step = at % 1_440 === 0 ? 0 : isOn ? 50 : 2;
    [total, sum] = [step && total + step, sum + step];
    return [START_MS + at * 60_000, total];
  });
  expect((await consumption(readings, { request: { every: '1mo' } })).amounts).toEqual([sum]);
});

it('looks at each reading of a falling metric a limited number of times', () => {
  let looks = 0;
  const counter = new Counter(() => {});
  for (let at = 0; at < 5_000; at++) {
    counter.add({
      timeMs: at * 1_000,
      get value() {
        looks++;
        return 1e6 - at;
      },
    });
  }
  Array.from(counter.end());
  expect(looks / 5_000).toBeLessThan(500);
});

it('holds back a limited number of readings', () => {
  let [counted, heldMax] = [0, 0];
  const counter = new Counter(() => counted++);
  for (let at = 0; at < 6 * WINDOW.readingsMax; at++) {
    counter.add({ timeMs: at * 100, value: at % 20_011 });
    heldMax = Math.max(heldMax, at - counted);
  }
  expect(heldMax).toBeLessThan(2.1 * WINDOW.readingsMax);
});

it('spreads a wrong value that lasts for weeks, and flags a range that lies within it', async () => {
  const readings = timed(
    series(1_200, (at) => (at > 30 && at < 1_100 ? 65_535 : 900 + at)),
    series(1_200, (at) => at),
  );
  expect((await consumption(readings)).days[30]).toMatchObject({ amount: 24, note: 'glitch estimated' });
  const [from, to] = [30, 31].map((day) => new Date(START_MS + day * DAY_MS).toISOString());
  expect((await consumption(readings, { request: { from, to } })).days).toMatchObject([{ note: 'jump' }]);
});

it('sends import and export beside rows of the released length', async () => {
  const { events } = await consumption(caseOf('net-meter'), { kind: 'net' });
  const lines = events.map(eventLine);
  expect(lines.flatMap((line) => JSON.parse(line).rows ?? []).map((row) => row.length)).toEqual([10]);
  expect(await collect(readEvents(new Response(lines.join(''))))).toEqual(events);
});
