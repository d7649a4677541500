import { expect, test } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { exportEvents } from '../../../../core/history/index.ts';
import { type Limit, type Report, reportHtml } from '../../../../core/history/report/index.ts';
import { displayUnit, type UnitSystem } from '../../../../core/protocol/units/index.ts';
import { sectionOf } from '../../../../gateway/features/reports/section.ts';
import { collect } from '../../../core/history/collect.ts';
import { memorySeries, type Reading, type Storage, steady } from '../../../core/history/means/memory-series.ts';
import { sweep } from '../../../support/tier.ts';

const [STEP_MS, HOUR_MS, DAY_MS] = [600_000, 3_600_000, 86_400_000];
const month = (timeZone: string, from: string, to: string) => ({
  timeZone,
  month: from.slice(0, 7),
  fromMs: Date.parse(from),
  toMs: Date.parse(to),
});
const OCTOBER = month('Europe/Berlin', '2026-10-01T00:00+02:00', '2026-11-01T00:00+01:00');
const MONTHS = [
  OCTOBER,
  month('America/New_York', '2026-03-01T00:00-05:00', '2026-04-01T00:00-04:00'),
  month('Australia/Lord_Howe', '2026-04-01T00:00+11:00', '2026-05-01T00:00+10:30'),
];
const NOW_MS = Date.parse('2027-01-01');
const LIMITS = [
  { operator: '>', value: 8 },
  { operator: '<=', value: 1 },
];

function section(
  readings: Reading[],
  { range = OCTOBER, units = 'metric' as UnitSystem, storage = {} as Storage, limits = LIMITS as Limit[] } = {},
) {
  const series = { ...range, device: 'room', field: 'temperature', label: 'Air', limits };
  return sectionOf(
    { ...series, unit: displayUnit(units, 'temperature') },
    { ...range, source: memorySeries(readings, storage), nowMs: NOW_MS },
  );
}

async function page(readings: Reading[], more: Partial<Report> = {}, storage: Storage = {}): Promise<string> {
  const logs = {
    rules: { entries: [] },
    alerts: { entries: [] },
    changes: { entries: [] },
    notes: { entries: [] },
    warnings: [],
  };
  const sections = [await section(readings, { storage })];
  return reportHtml({
    ...OCTOBER,
    ...logs,
    site: 'home',
    device: 'room',
    label: 'Room',
    createdAtMs: NOW_MS,
    sections,
    ...more,
  });
}

test('checks a limit only in its part of the month, and says so', async () => {
  const limits: Limit[] = [
    { operator: '>', value: 8, rule: 'warm', during: [[OCTOBER.fromMs, OCTOBER.fromMs + DAY_MS]] },
  ];
  const part = await section(steady(OCTOBER.fromMs, 3 * DAY_MS, STEP_MS, 9), { limits });
  expect(part.limits).toMatchObject([{ count: 1, totalMs: DAY_MS }]);
  expect(await page([], { sections: [part] })).toContain('checked from 2026-10-01 00:00 until 2026-10-02 00:00');
});

/** The reference model: the runs of consecutive ten-minute slots whose value satisfies `holds`. An empty slot's value is NaN. */
function runs(slots: Reading[], holds: (value: number) => boolean) {
  const found: { fromMs: number; toMs: number; values: number[] }[] = [];
  for (const [atMs, value] of slots.filter(([, each]) => holds(each))) {
    if (found.at(-1)?.toMs !== atMs) found.push({ fromMs: atMs, toMs: atMs, values: [] });
    found.at(-1)!.toMs += STEP_MS;
    found.at(-1)!.values.push(value);
  }
  return found;
}

test.each(Array.from({ length: sweep(4, 12) }, (_, seed) => seed))(
  'agrees with a model and with the export, seed %i',
  async (seed) => {
    const [random, range] = [seededRandom(seed), MONTHS[seed % 3]!];
    const shown = (celsius: number) => expect.closeTo(seed % 2 ? celsius * 1.8 + 32 : celsius, 6);
    let value = 4;
    const all = steady(range.fromMs - DAY_MS, 33 * DAY_MS, STEP_MS, 0).map(([atMs]): Reading => {
      value = Math.max(-1, Math.min(11, value + (random.below(5) - 2) / 2));
      return [atMs, value];
    });
    const lose = (fromMs: number, slots: number): void => {
      for (const slot of all) if (slot[0] >= fromMs && slot[0] < fromMs + slots * STEP_MS) slot[1] = Number.NaN;
    };
    for (let day = 2; day < 28; day += 4)
      lose(range.fromMs + day * DAY_MS + random.below(DAY_MS), day === 10 ? 300 : 3 + random.below(60));
    if (seed % 4 < 2) for (const edgeMs of [range.fromMs, range.toMs]) lose(edgeMs - HOUR_MS, 7 + random.below(100));
    const readings = all.filter(([, each]) => !Number.isNaN(each));
    const slots = all.filter(([atMs]) => atMs >= range.fromMs && atMs < range.toMs);
    const { days, gaps, limits, caveats } = await section(readings, { range, units: seed % 2 ? 'us' : 'metric' });

    const dates = new Intl.DateTimeFormat('sv', { timeZone: range.timeZone });
    const expected = [...Map.groupBy(slots, ([atMs]) => dates.format(atMs)).values()].map((day) => {
      const values = day.map(([, each]) => each).filter((each) => !Number.isNaN(each));
      const [count, sum] = [values.length, values.reduce((a, b) => a + b, 0)];
      const [min, mean, max] = [Math.min(...values), sum / count, Math.max(...values)].map(shown);
      const figures = count === 0 ? undefined : { min, mean, max, count, isEstimated: false };
      return { fromMs: day[0]![0], toMs: day.at(-1)![0] + STEP_MS, gapMs: (day.length - count) * STEP_MS, figures };
    });
    expect(days).toEqual(expected);
    expect(days.filter((day) => day.toMs - day.fromMs !== DAY_MS)).toHaveLength(1);
    expect(days.some(({ figures }) => figures === undefined)).toBe(true);
    expect(gaps).toEqual(runs(slots, Number.isNaN).map(({ values: _, ...span }) => span));
    expect(limits).toMatchObject(
      [runs(slots, (each) => each > 8), runs(slots, (each) => each <= 1)].map((found, at) => ({
        count: found.length,
        totalMs: found.flatMap(({ values }) => values).length * STEP_MS,
        excursions: found.map(({ values, ...span }) => ({ ...span, peak: shown(Math[at ? 'min' : 'max'](...values)) })),
      })),
    );
    expect(caveats).toEqual([]);

    const site = { ...range, source: memorySeries(readings), nowMs: NOW_MS, describe: () => ({}) };
    const events = await collect(exportEvents({ every: '1d', from: range.month, to: String(range.toMs) }, site));
    const means = events.flatMap((event) =>
      event.type === 'rows' ? event.rows.map((row) => shown(Number(row[4]))) : [],
    );
    expect(days.flatMap(({ figures }) => figures?.mean ?? [])).toEqual(means);
  },
);

const calm = (): Reading[] => steady(OCTOBER.fromMs, 32 * DAY_MS, STEP_MS, 4);

test('a sensor that wakes only every seven hours for a while has a gap each time', async () => {
  const { gaps } = await section(calm().filter((_, at) => at < 420 || at > 630 || at % 42 === 0));
  expect(gaps.map(({ fromMs, toMs }) => toMs - fromMs)).toEqual(Array(5).fill(7 * HOUR_MS - STEP_MS));
});

test('a sensor that always reports every four hours has excursions of hours, and a gap only where it missed one', async () => {
  const readings = steady(OCTOBER.fromMs - DAY_MS, 34 * DAY_MS, 4 * HOUR_MS, 4).toSpliced(60, 1);
  for (const reading of readings.slice(20, 23)) reading[1] = 9;
  const { gaps, limits, caveats } = await section(readings);
  expect(limits[0]).toMatchObject({ count: 1, totalMs: 12 * HOUR_MS });
  expect(gaps).toEqual([{ fromMs: readings[59]![0] + 4 * HOUR_MS, toMs: readings[60]![0] }]);
  expect(caveats).toEqual([expect.stringContaining('Readings are rare')]);
});

test.each([1, 2, 3])(
  'a sensor that reports on change is beyond a limit for as long as in the export, seed %i',
  async (seed) => {
    const [random, readings] = [seededRandom(seed), [] as Reading[]];
    for (let atMs = OCTOBER.fromMs - DAY_MS; atMs < OCTOBER.toMs + DAY_MS; atMs += 1_000 * 2 ** random.below(16))
      readings.push([atMs, random.below(12)]);
    const site = { ...OCTOBER, source: memorySeries(readings), nowMs: NOW_MS, describe: () => ({}) };
    const events = await collect(
      exportEvents({ every: '1mo', from: '2026-10', to: '2026-11', metric: ['*'], above: 8 }, site),
    );
    const hours = events.flatMap((event) => (event.type === 'rows' ? event.rows.map((row) => row.at(-3)) : []));
    expect(hours).toEqual([expect.closeTo((await section(readings)).limits[0]!.totalMs / HOUR_MS, 4)]);
  },
);

test('marks an excursion that a gap cuts short', async () => {
  const readings = calm().toSpliced(100, 42);
  readings[99]![1] = 9;
  expect(await page(readings)).toContain('<td>10 min, next to a gap</td>');
});

test('finds a single warm reading among very many, to the minute', async () => {
  const readings = steady(OCTOBER.fromMs, 4 * DAY_MS, 1_000, 4);
  readings[90]![1] = 9;
  const { limits, caveats, gaps } = await section(readings);
  expect(limits[0]).toMatchObject({ totalMs: 60_000, excursions: [{ peak: 9, isEstimated: true }] });
  expect([gaps.length, caveats]).toEqual([1, [expect.stringContaining('too many readings')]]);
});

test('says where only rollups are left', async () => {
  const readings = calm();
  readings[8]![1] = 9;
  const html = await page(
    readings,
    {},
    { minutesFromMs: OCTOBER.fromMs + DAY_MS, rawFromMs: OCTOBER.fromMs + 2 * DAY_MS },
  );
  expect(html).toContain('no longer kept. Until 2026-10-02 00:00, times are known only to the hour');
  expect(html).toContain('<td>up to 1 h</td><td>9.0 °C</td>');
  expect(html).toContain('1 excursion, up to 1 h in all');
  expect(html).not.toContain('<p>None.');
});

test('a month before the history is one gap, and claims nothing', async () => {
  const short = { entries: [], caveat: 'Too old.' };
  const html = await page(steady(OCTOBER.toMs + DAY_MS, DAY_MS, STEP_MS, 4), {
    rules: short,
    alerts: short,
    changes: short,
    notes: short,
  });
  for (const text of ['745 h', 'excursions are unknown', 'history begins 2026-11-02 00:00'])
    expect(html).toContain(text);
  expect(html).not.toMatch(/None|no excursions|NaN/);
});

test('tells a repeated hour apart, does not round a peak onto its limit, and keeps text as text', async () => {
  const fromMs = Date.parse('2026-10-25T00:30Z');
  const readings = calm().map(([atMs]): Reading => [atMs, atMs >= fromMs && atMs < fromMs + HOUR_MS ? 8.04 : 4]);
  const html = await page(readings, {
    label: '<i>',
    location: '<i>',
    notes: { entries: [{ atMs: fromMs, text: '<i>', by: '<i>' }] },
  });
  expect(html).toContain('02:30 (UTC+2)</td><td>2026-10-25 02:30 (UTC+1)</td><td>1 h</td><td>8.04 °C');
  expect(html).toContain('2026-10-25 (25 h)');
  expect(html).not.toMatch(/<i>|<script|src=|href=/);
});
