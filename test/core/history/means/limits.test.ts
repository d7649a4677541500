import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import type { ExportRequest } from '../../../../core/history/index.ts';
import { consumption, DAY_MS, HOUR_MS, type Options, type Reading, START_MS } from '../consumption/site.ts';

async function rowsOf(readings: Reading[], request: ExportRequest, options: Options = {}) {
  const all = { metric: 'temperature', nowMs: Date.parse('2027-01-01'), ...options };
  const { events } = await consumption(readings, {
    ...all,
    request: { onlyCounters: false, metric: ['*'], ...request },
  });
  return events.flatMap((event) => (event.type === 'rows' ? event.rows : []));
}

it.each([1, 2, 3, 4, 5, 6])('agrees with a count of readings, with gaps and a clock change (seed %i)', async (seed) => {
  const [random, timeZone, month] = [seededRandom(seed), 'Europe/Berlin', seed % 2 ? '2026-03' : '2026-10'];
  const dates = new Intl.DateTimeFormat('sv', { timeZone });
  const range = { from: `${month}-22`, to: `${month}-31` };
  const gapAt = 200 + random.below(200);
  const [readings, days] = [[] as Reading[], new Map<string, (number | undefined)[]>()];
  for (let at = 0; at < 11 * 144; at++) {
    const timeMs = Date.parse(`${month}-21`) + at * 600_000;
    const isGap = (at > gapAt && at < gapAt + 43) || (at > 730 && at < 1_050);
    const [day, value] = [dates.format(timeMs), isGap ? undefined : random.below(25) - 5];
    if (value !== undefined) readings.push([timeMs, value]);
    if (day >= range.from && day < range.to) days.set(day, [...(days.get(day) ?? []), value]);
  }
  const expected = [...days.values()].map((slots) => {
    const values = slots.filter((value) => value !== undefined);
    const totals = [values.map((value) => value - 10), values.map((value) => -value)].flatMap((distances) => {
      const beyond = distances.filter((distance) => distance > 0);
      return values.length > 0 ? [beyond.length / 6, beyond.reduce((a, b) => a + b, 0) / 144] : [null, null];
    });
    return [...totals, (slots.length - values.length) / 6].map((total) => total && expect.closeTo(total, 5));
  });
  const rows = await rowsOf(readings, { ...range, above: 10, below: 0 }, { timeZone });
  expect(rows.map((row) => row.slice(13))).toEqual(expected);
  const plain = await rowsOf(readings, range, { timeZone });
  expect(rows.flatMap((row) => (row[9] === 'gap' ? [] : [row.slice(0, 13)]))).toEqual(plain);
});

const every = (stepMs: number, value: (at: number) => number) =>
  Array.from({ length: DAY_MS / stepMs }, (_, at): Reading => [START_MS + at * stepMs, value(at)]);

it("counts the hours between a slow sensor's readings, and gives degree days only for a temperature", async () => {
  const rows = await rowsOf(
    every(2 * HOUR_MS, () => 95),
    { every: '1h', above: 90 },
    { metric: 'humidity' },
  );
  expect(rows.map((row) => row.slice(13))).toEqual(Array(24).fill([1, null, 0]));
});

it('shows the time before and after the readings as unknown, up to now', async () => {
  const request = { from: '2026-03-01', to: '2026-04', below: 15 };
  const rows = await rowsOf(
    every(HOUR_MS, () => 12),
    request,
    { nowMs: START_MS + 1.5 * DAY_MS },
  );
  expect(rows.map((row) => row.slice(13))).toEqual([
    [null, null, 24],
    [24, 3, 0],
    [null, null, 12],
  ]);
});

it('estimates from rollups only where they straddle the limit', async () => {
  const totals = async (above: number) => {
    const [row] = await rowsOf(
      every(600_000, (at) => 100 + (at % 6)),
      { above },
      { isExpired: true },
    );
    return [row![9], ...row!.slice(13, 15)];
  };
  expect([await totals(90), await totals(102.5)]).toEqual([
    ['', 24, 12.5],
    ['estimated', 12, 0.625],
  ]);
});

it.each([{ every: undefined }, { metric: [] }, { cost: true }])('refuses a limit with %o', async (request) => {
  await expect(rowsOf([], { above: 1, ...request })).rejects.toMatchObject({ code: 'USAGE' });
});
