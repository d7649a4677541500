import { expect } from 'vitest';
import type { DashboardView, Line, Range } from './grafana-view.ts';
import { DAY, type Driver, type Exported, HOUR, MINUTE, NOW_MS } from './seeded-site.ts';

/* Checks the values in each Grafana panel of readings against the output of `lattice data export` and `lattice data consumption`. */

export interface Case {
  view: DashboardView;
  title: string;
  range: Range;
  isMetricsQl: boolean;
  /** The dashboards under test: either the driver of the store that they are made for, or '0.4.0' for those of that release. */
  set: Driver | '0.4.0';
  /** The tags of each series of the view `lattice_value`. */
  sensors: Line['tags'][];
  readings: Exported[];
  rolledUpMs: number;
  /** `data export --every 1d` and `data consumption`. */
  days: Exported[];
  consumption: Exported[];
}

const STATES = ['contact', 'relay'];
const IMPORTED = ['attic', 'logger'];
const near = (value: number) => expect.closeTo(value, 6);
const REDUCERS = {
  mean: (values: number[]) => values.reduce((sum, value) => sum + value) / values.length,
  min: (values: number[]) => Math.min(...values),
  max: (values: number[]) => Math.max(...values),
};
const valuesOf = (rows: Exported[]): number[] => rows.map(({ value }) => value);
const within = (rows: Exported[], { fromMs, toMs }: Range) => rows.filter(({ ts }) => ts >= fromMs && ts <= toMs);
const byDevice = (rows: Exported[]) => Map.groupBy(rows, ({ device }) => device);
const sensorOf = ({ device, metric }: Exported): string => `${device} ${metric}`;
const pointsOf = ({ times, values }: Line) =>
  times.flatMap((ms, at) => (values[at] === null ? [] : [[ms, Number(values[at])] as const]));
const isState = ({ view }: Case): boolean => STATES.includes(view.value('metric'));
const picked = ({ view, readings }: Case, rows = readings, name = view.value('metric')) =>
  rows.filter(({ device, metric }) => metric === name && device === (view.value('device') || device));
const deviceOf = ({ view }: Case, { tags }: Line): string => tags['device'] ?? view.value('device');
const isPlain = ({ set }: Case): boolean => set === 'influx' || set === 'victoriametrics';
const heldFromMs = ({ set, range }: Case): number => range.fromMs - (set === 'influx' ? 2 : 30) * DAY;

/** Expects a text in the panel's description, which must define any figure that differs from the command line's. */
const says = ({ view, title }: Case, text: string): void => expect(view.panel(title).description).toContain(text);

/** The readings that belong in the column `name` of the "Current values" table, converted to that column's unit. */
function ofQuantity(each: Case, name: string): Exported[] {
  if (each.set === 'influx') return each.readings.filter(({ metric }) => metric === name);
  return each.readings.flatMap((row) => {
    if (row.device === 'oven' && !isPlain(each))
      return name === 'temperature' ? { ...row, value: (row.value - 32) / 1.8 } : [];
    return row.metric.split('.').at(-1) === name ? row : [];
  });
}

function byInterval({ view, title }: Case, rows: Exported[], gridMs: number): Map<number, Exported[]> {
  const stepMs = view.intervalMs(view.panel(title));
  return Map.groupBy(rows, ({ ts }) => Math.floor((ts - gridMs) / stepMs) * stepMs + gridMs);
}

/**
 * Asserts that the chart has one line for each group with readings in the time range. A line must have one point, equal to
 * `reduce(readings)`, for each interval with readings. Intervals that lie partly outside the range are ignored.
 */
function expectLines(
  each: Case,
  lines: [string, Line][],
  groups: Map<string, Exported[]>,
  reduce: (rows: Exported[]) => number,
): void {
  const { view, title, range } = each;
  says(each, 'The first and last intervals are');
  const stepMs = view.intervalMs(view.panel(title));
  const isWhole = ([ms]: readonly [number, unknown]): boolean => ms >= range.fromMs && ms + stepMs <= range.toMs;
  const keys = lines.map(([key]) => key);
  expect(keys).toEqual([...new Set(keys)]);
  for (const [key, rows] of groups) if (within(rows, range).length > 0) expect(keys).toContain(key);
  for (const [key, line] of lines) {
    expect([...groups.keys()]).toContain(key);
    const expected = [...byInterval(each, groups.get(key)!, line.times[0]!)].filter(isWhole);
    expect(pointsOf(line).filter(isWhole), key).toEqual(expected.map(([ms, rows]) => [ms, near(reduce(rows))]));
  }
}

const quantity = (name: string) => async (each: Case) => {
  says(each, 'Each reading has the same weight');
  if (isPlain(each)) says(each, 'pick other probes');
  expect(each.view.panel(each.title).title?.includes('(only ')).toBe(isPlain(each));
  const lines = (await each.view.drawn(each.title)).map((line): [string, Line] => {
    const tags =
      each.sensors.find(({ sensor, quantity }) => sensor === line.tags['sensor'] && quantity === name) ?? line.tags;
    return [`${tags['device']} ${tags['metric'] ?? /: (\S+)/.exec(line.name)?.[1] ?? name}`, line];
  });
  expectLines(each, lines, Map.groupBy(ofQuantity(each, name), sensorOf), (rows) => REDUCERS.mean(valuesOf(rows)));
};

async function history(each: Case): Promise<void> {
  says(each, 'Each reading has the same weight');
  const queries = await each.view.load(each.view.panel(each.title));
  // On InfluxDB, each line has a query for raw readings and one for rollups.
  for (const [at, pair] of Map.groupBy(queries, (_, at) => (each.set === 'influx' ? Math.floor(at / 2) : at))) {
    const lines = pair.flat();
    const reduce = (rows: Exported[]) => Object.values(REDUCERS)[at]!(valuesOf(rows));
    expectLines(
      each,
      lines.map((line) => [deviceOf(each, line), line]),
      byDevice(isState(each) && !isPlain(each) ? [] : picked(each)),
      reduce,
    );
  }
}

async function rates(each: Case, rows: Exported[]): Promise<void> {
  const minutes = each.view.intervalMs(each.view.panel(each.title)) / MINUTE;
  const lines = (await each.view.drawn(each.title))
    .filter(({ values }) => values.some(Boolean))
    .map((line): [string, Line] => [
      deviceOf(each, line),
      { ...line, values: line.values.map((value) => value || null) },
    ]);
  if (each.set === 'influx') says(each, 'Expired readings are not counted');
  const counted = rows.filter(({ device }) => each.set !== 'influx' || device !== 'attic');
  expectLines(each, lines, byDevice(counted), (all) => new Set(all.map(({ ts }) => ts)).size / minutes);
}

async function states(each: Case): Promise<void> {
  says(each, 'The last value of each interval');
  const { view, title, range } = each;
  const stepMs = view.intervalMs(view.panel(title));
  const lines = await view.drawn(title);
  const state = view.value('state') || view.value('metric');
  const held = within(picked(each, each.readings, state), { ...range, fromMs: heldFromMs(each) });
  const groups = byDevice(STATES.includes(state) ? held : []);
  expect(lines.map((line) => deviceOf(each, line)).sort()).toEqual([...groups.keys()].sort());
  for (const line of lines) {
    expect(line.times).toEqual(line.times.toSorted((one, other) => one - other));
    const [rows, points] = [groups.get(deviceOf(each, line))!, pointsOf(line)];
    const gridMs = each.isMetricsQl ? line.times[0]! % stepMs : 0;
    const starts: number[] = [];
    for (let ms = range.fromMs - ((range.fromMs - gridMs) % stepMs); ms < range.toMs; ms += stepMs) starts.push(ms);
    expect(starts.map((ms) => points.findLast(([at]) => at <= ms)?.[1])).toEqual(
      starts.map((ms) => rows.findLast(({ ts }) => ts < ms + stepMs)?.value),
    );
  }
}

const total = (reduce: (values: number[]) => number) => async (each: Case) => {
  const values = valuesOf(within(picked(each), each.range));
  expect((await each.view.drawn(each.title)).flatMap((line) => line.values)).toEqual(
    values.length > 0 ? [reduce(values)] : [],
  );
};

async function expectDays(each: Case, rows: Exported[], column: 'min' | 'max' | 'consumption' | 'cost'): Promise<void> {
  // Compares minima and maxima only for days that have ended, since today's exported figures include readings after the panel's time range.
  const isPast = (ms: number): boolean => column === 'consumption' || column === 'cost' || ms + DAY <= NOW_MS;
  const shown = (await each.view.drawn(each.title)).flatMap((line) =>
    pointsOf(line).flatMap(([ms, value]) =>
      isPast(ms)
        ? [
            [
              `${line.tags['device'] ?? line.name.split(':')[0]} ${ms}${line.name.endsWith('exported') ? ' exported' : ''}`,
              value,
            ],
          ]
        : [],
    ),
  );
  const expected = within(rows, each.range)
    .filter(({ ts }) => isPast(ts))
    .flatMap((row) => [
      [`${row.device} ${row.ts}`, row[column]],
      [`${row.device} ${row.ts} exported`, column === 'cost' ? undefined : row.export],
    ])
    .flatMap(([key, value]) => (typeof value === 'number' ? [[key, expect.closeTo(value, 4)]] : []));
  expect(expected.length).toBeGreaterThan(0);
  expect(Object.fromEntries(shown)).toEqual(Object.fromEntries(expected));
}

/** The function that checks each panel's figures, keyed by dashboard name and then by panel title. */
export const PANEL_CHECKS: Record<string, Record<string, (each: Case) => Promise<void>>> = {
  fleet: {
    async 'Current values'(each) {
      const days = isPlain(each) ? 2 : 30;
      says(each, each.set === '0.4.0' ? 'past 24 hours, or 30 days for doors' : `past ${days} days`);
      // The values of hub.1 change while the test runs.
      const rows = (await each.view.rows(each.title)).filter(({ device }) => device !== 'hub.1');
      for (const name of ['temperature', 'humidity', 'co2', 'moisture', 'power', 'contact', 'battery']) {
        const fromMs = NOW_MS - (each.set !== '0.4.0' || (name === 'contact' && each.isMetricsQl) ? days : 1) * DAY;
        const recent = ofQuantity(each, name).filter(({ ts, device }) => ts > fromMs && device !== 'hub.1');
        const latest = [...Map.groupBy(recent, sensorOf).values()].map((all) => all.at(-1)!);
        const texts = (all: unknown[][]) =>
          all.map(([device, value]) => `${device} ${Number(value).toFixed(4)}`).sort();
        expect(texts(rows.filter((row) => name in row).map((row) => [row['device'], row[name]])), name).toEqual(
          texts(latest.map(({ device, value }) => [device, value])),
        );
      }
    },
    async 'Readings per minute'(each) {
      says(each, 'In the minute before now');
      const count = (fromMs: number, toMs: number): number =>
        new Set(within(each.readings, { fromMs, toMs }).map(({ device, ts }) => `${device} ${ts}`)).size;
      const beforeMs = Date.now() - 1_000;
      const [shown] = (await each.view.drawn(each.title)).flatMap(({ values }) => values);
      expect(shown).toBeGreaterThanOrEqual(count(Date.now() - MINUTE + 1, beforeMs));
      expect(shown).toBeLessThanOrEqual(count(beforeMs - MINUTE, Date.now()));
    },
    async 'Devices per gateway'({ view, title, range }) {
      const names = (await view.lines(title)).map(({ name }) => name);
      expect(names).toEqual(range.toMs === NOW_MS ? ['gateway-1'] : []);
    },
    'Readings per minute by device'(each) {
      if (each.set !== '0.4.0') return rates(each, picked(each));
      says(each, 'Of imported and expired readings');
      const isLong = !each.isMetricsQl && each.range.toMs - each.range.fromMs > 14 * DAY;
      if (isLong) says(each, 'in ranges over two weeks');
      return rates(
        each,
        each.readings.filter(
          ({ device, metric }) => metric === each.view.value('metric') || !(isLong || IMPORTED.includes(device)),
        ),
      );
    },
    Temperature: quantity('temperature'),
    'Relative humidity': quantity('humidity'),
    '$metric by device': history,
    async '$metric range by device'(each) {
      const isByReading = each.isMetricsQl || each.set !== '0.4.0';
      says(each, `Each ${isByReading ? 'reading' : 'interval'} has the same weight`);
      if (!isByReading) says(each, 'first and last intervals are approximate');
      // Mirrors the InfluxQL panel of release 0.4.0. For an interval of an hour or more, that panel averages two values: the mean of the
      // raw readings, and the mean of the hourly rollups, which cover only the readings before `rolledUpMs`.
      const isHourly = each.view.intervalMs(each.view.panel(each.title)) >= HOUR;
      const rolledUpMs = isHourly ? Math.min(each.rolledUpMs, Math.floor(each.range.toMs / HOUR) * HOUR) : 0;
      const meanOf = (rows: Exported[]): number => {
        const parts = [rows, rows.filter(({ ts }) => ts < rolledUpMs)].filter(({ length }) => length > 0);
        return REDUCERS.mean(parts.map(valuesOf).map(REDUCERS.mean));
      };
      const columns = ['lowest', 'mean', 'highest'].map((word) =>
        each.set === 'embedded' ? word : `${word}: ${each.view.value('metric')}`,
      );
      const shown = (await each.view.rows(each.title)).map((row) => [row['device'], columns.map((name) => row[name])]);
      const expected = [...byDevice(within(picked(each), each.range))].map(([device, rows]) => {
        const values = valuesOf(rows);
        const means = isByReading ? values : [...byInterval(each, rows, 0).values()].map(meanOf);
        return [device, [REDUCERS.min(values), near(REDUCERS.mean(means)), REDUCERS.max(values)]];
      });
      expect(Object.fromEntries(shown)).toEqual(Object.fromEntries(expected));
    },
    'State by device': states,
  },
  device: {
    async Last(each) {
      const row = within(
        picked(each),
        isState(each) || each.set !== '0.4.0' ? { ...each.range, fromMs: heldFromMs(each) } : each.range,
      ).at(-1);
      const [value, time] = await each.view.drawn(each.title);
      expect(value?.values).toEqual(row && [row.value]);
      // Skips the time check for `attic`, whose raw readings may have expired. The panel then shows the start time of a rollup instead.
      if (row && row.device !== 'attic') expect(time?.values[0] ?? value?.times[0]).toBeCloseTo(row.ts, 0);
    },
    Minimum: total(REDUCERS.min),
    Maximum: total(REDUCERS.max),
    Readings: total((values) => values.length),
    State: states,
    // The seeded site has no events. test/server/events.long.test.ts has some.
    Events: async ({ view, title }) => expect(await view.drawn(title)).toEqual([]),
    $metric: history,
    'Readings per minute': (each) => rates(each, picked(each)),
    async 'Latest readings'(each) {
      const [line] = await each.view.lines(each.title);
      const rows = within(picked(each), each.range);
      if (each.isMetricsQl) {
        says(each, 'The last reading of each interval');
        const intervals = byInterval(each, picked(each), line?.times[0] ?? 0);
        if (rows.length > 0) expect(line?.values).toEqual(line!.times.map((ms) => intervals.get(ms)?.at(-1)?.value));
        return;
      }
      says(each, 'empty where they have expired');
      const expected = rows
        .filter(({ device }) => device !== 'attic')
        .slice(-50)
        .reverse();
      expect(line ? pointsOf(line) : []).toEqual(expected.map(({ ts, value }) => [ts, value]));
    },
    async 'Unavailable sensors'({ view, title, readings, range }) {
      const rows = within(readings, range).filter((row) => sensorOf(row) === `${view.value('device')} unavailable`);
      expect(new Set((await view.drawn(title)).flatMap(({ values }) => values).filter(Boolean))).toEqual(
        new Set(valuesOf(rows)),
      );
    },
  },
  daily: {
    'Energy per day': (each) =>
      expectDays(
        each,
        each.consumption.filter(({ unit }) => unit === 'kWh'),
        'consumption',
      ),
    'Cost per day': (each) => expectDays(each, each.consumption, 'cost'),
    'Water, gas and other counters per day': (each) =>
      expectDays(
        each,
        each.consumption.filter(({ unit }) => unit !== 'kWh'),
        'consumption',
      ),
    async 'Days in doubt'({ view, title, consumption, range }) {
      const shown = (await view.rows(title)).map(({ counter, day }) => `${counter} ${day}`.toLowerCase());
      const doubted = within(consumption, range).filter(({ note }) => note && note !== 'partial');
      expect(doubted.length).toBeGreaterThan(0);
      expect(shown.sort()).toEqual(
        doubted
          .flatMap(({ device, metric, ts, note }) =>
            ['in doubt', ...(note.includes('unknown-kind') ? ['no figure'] : [])].map(
              (flag) => `${device}: ${metric}: ${flag} ${ts}`,
            ),
          )
          .sort(),
      );
    },
    'Lowest $metric per day': (each) => expectDays(each, picked(each, each.days), 'min'),
    'Highest $metric per day': (each) => expectDays(each, picked(each, each.days), 'max'),
  },
};
