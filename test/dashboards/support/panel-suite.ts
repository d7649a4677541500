import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { beforeAll, expect, it } from 'vitest';
import { HEALTH_INTERVAL_MS, type Point, ReadingPoint, storedMetrics } from '../../../core/protocol/index.ts';
import { DASHBOARDS, VICTORIAMETRICS_DASHBOARDS } from '../../../dashboards/grafana/index.ts';
import { LEVELS } from '../../../gateway/jobs/rollups/levels.ts';
import { bucketsStatement, fieldsStatement, metricsIn, pointsOf } from '../../../gateway/jobs/rollups/statements.ts';
import { encodePoint } from '../../../gateway/outputs/line-protocol/encode.ts';
import type { TimeSeriesStore } from '../../../gateway/outputs/types.ts';
import { sendLines } from '../../store/servers.ts';
import { eventually } from '../../support/eventually.ts';
import { DashboardView, gapsOf, type Line, type Range, type Store, shown, ZONE } from './grafana-view.ts';
import { SITE } from './mesh.ts';
import { brokerPoint, gatewayPoint } from './points.ts';

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const NOW_MS = Math.floor(Date.now() / 10_000) * 10_000 - 3_000;
const last = (spanMs: number): Range => ({ fromMs: NOW_MS - spanMs, toMs: NOW_MS });
const RANGES = { '15 minutes': last(15 * MINUTE), '30 days': last(30 * DAY), 'a year': last(365 * DAY) };

/** A period in which only the slow sensor reports. */
const OUTAGE = { fromMs: NOW_MS - 40 * MINUTE, toMs: NOW_MS - 25 * MINUTE };
/** The hourly history of `attic`; its raw readings expire, except in VictoriaMetrics. */
const HISTORY_END_MS = Math.floor(NOW_MS / DAY) * DAY - 3 * DAY;
const HISTORY = { fromMs: HISTORY_END_MS - 60 * DAY, toMs: HISTORY_END_MS };
const HISTORY_OUTAGE = { fromMs: HISTORY_END_MS - 12 * DAY, toMs: HISTORY_END_MS - 9 * DAY };
/** Two similar device names, to catch an unescaped dot in a regex that would also match the dash. */
const [FAST, SLOW] = ['hub.1', 'hub-1'];

/** Local midnight, ten days before the history ends. */
const METER_START_MS = HISTORY_END_MS - 10 * DAY - ZONE.offsetMs;
const meterDay = (day: number): number => METER_START_MS + day * DAY;

function times({ fromMs, toMs }: Range, stepMs: number, outage?: Range): number[] {
  const all = Array.from({ length: Math.ceil((toMs - fromMs) / stepMs) }, (_, index) => fromMs + index * stepMs);
  return all.filter((ms) => outage === undefined || ms < outage.fromMs || ms >= outage.toMs);
}

function reading(device: string, tsMs: number, values: Record<string, number | string>, unavailable?: string[]): Point {
  const metrics = storedMetrics({ metrics: { humidity: 40, ...values }, unavailable });
  return new ReadingPoint({ site: SITE, device, boot: 'b1', seq: 1, tsMs, timeQuality: 'sync', metrics });
}

/** Adds 0.25 kWh every 15 minutes. It is reset on day 2, reports one zero on day 3, and is silent from day 4 to day 5. */
function meter(): Point[] {
  const [resetMs, zeroMs] = [meterDay(2) + 10.5 * HOUR, meterDay(3) + 5.75 * HOUR];
  const silence = { fromMs: meterDay(4) + 12 * HOUR, toMs: meterDay(5) + 18 * HOUR };
  return times({ fromMs: meterDay(0), toMs: meterDay(7) }, 15 * MINUTE, silence).map((ms) => {
    const energy = ms < resetMs ? 500 + (ms - METER_START_MS) / HOUR : 0.25 + (ms - resetMs) / HOUR;
    return reading('meter', ms, { energy: ms === zeroMs ? 0 : energy });
  });
}

const label = (device: string, label: string, location: string, atMs: number): Point => ({
  measurement: 'device_label',
  tags: { site: SITE, device, label, location },
  fields: { since: Math.floor(atMs / 1_000) },
  timeNs: BigInt(atMs) * 1_000_000n,
});

function points(): Point[] {
  const alert = (state: string, atMs: number): Point => ({
    measurement: 'alert',
    tags: { site: SITE, rule: 'too-warm', device: FAST, state },
    fields: { active: Number(state === 'firing') },
    timeNs: BigInt(atMs) * 1_000_000n,
  });
  const health = (range: Range, stepMs: number): Point[] =>
    times(range, stepMs, OUTAGE).flatMap((atMs) => {
      const step = (atMs - NOW_MS + 3 * DAY) / HEALTH_INTERVAL_MS;
      const retired = atMs < NOW_MS - 5 * MINUTE ? [gatewayPoint('gateway-2', atMs, step)] : [];
      return [brokerPoint('broker-1', atMs, step), gatewayPoint('gateway-1', atMs, step), ...retired];
    });
  return [
    // These readings extend into the future, for the panel that queries up to the store's current time.
    ...times({ fromMs: NOW_MS - HOUR + 1, toMs: NOW_MS + 10 * MINUTE }, 10_000, OUTAGE).map((ms, index) =>
      reading(FAST, ms, { temperature: 20 + (index % 2), pressure: 1013, error_count: 2, mode: 'eco' }, ['co2']),
    ),
    ...times(last(2 * DAY), 5 * MINUTE + 700).map((ms) => reading(SLOW, ms, { temperature: 10 })),
    ...times(HISTORY, HOUR, HISTORY_OUTAGE).flatMap((ms) => [
      reading('attic', ms + MINUTE, { temperature: 4, moisture: 1 }),
      reading('attic', ms + 2 * MINUTE, { temperature: 8, moisture: 3 }),
    ]),
    ...meter(),
    new ReadingPoint({
      site: 'yard',
      device: 'gate',
      boot: 'b1',
      seq: 1,
      tsMs: NOW_MS - HOUR,
      timeQuality: 'sync',
      metrics: { contact: 1 },
    }),
    reading('plug', NOW_MS - 5 * HOUR, { power: 60, co2: 400, moisture: 30, energy: 1 }),
    reading('plug', NOW_MS - 2 * HOUR, { power: 0, energy: 2 }),
    label(FAST, 'Old name', 'Shed', NOW_MS - 3 * HOUR),
    label(FAST, 'Tomatoes', 'Greenhouse', NOW_MS - 2 * HOUR),
    label('plug', '101', 'Cold room', NOW_MS - 2 * HOUR),
    label('attic', 'Attic', 'House', NOW_MS - 2 * HOUR),
    ...health({ fromMs: NOW_MS - 2 * DAY, toMs: NOW_MS - HOUR }, HOUR),
    ...health(last(HOUR), HEALTH_INTERVAL_MS),
    ...[alert('firing', NOW_MS - 10 * MINUTE), alert('resolved', NOW_MS - 4 * MINUTE)],
  ];
}

/** Rolls up with the statements of the gateways' job, and deletes the history's raw readings. */
async function rollUpAndExpire(store: TimeSeriesStore, url: string): Promise<void> {
  for (const level of LEVELS) {
    await store.query(`CREATE RETENTION POLICY "${level.name}" ON "lattice" DURATION INF REPLICATION 1`);
    const metrics = metricsIn(await store.query(fieldsStatement(level)), level);
    const endMs = Math.floor(NOW_MS / level.bucketMs) * level.bucketMs;
    const rollups = pointsOf(await store.query(bucketsStatement(level, metrics, [HISTORY.fromMs, endMs])), metrics);
    expect((await sendLines(url, 'lattice', rollups.map(encodePoint).join('\n'), {}, { rp: level.name })).status).toBe(
      204,
    );
  }
  // DELETE would remove the rollups too, and expiry is slow, so replace the default policy instead.
  await store.query('CREATE RETENTION POLICY "recent" ON "lattice" DURATION INF REPLICATION 1 DEFAULT');
  await store.query('DROP RETENTION POLICY "autogen" ON "lattice"');
  await store.write(points().filter(({ tags }) => tags['device'] !== 'attic' && tags['device'] !== 'meter'));
  await store.write(points().filter(({ measurement }) => measurement === 'device_label'));
}

const known = ({ values }: Line): unknown[] => values.filter((value) => value !== null);

/** Tests the dashboards' panels against a store. `reader` queries it with the account that Grafana would have. */
export function panelSuite(
  kind: 'influxql' | 'metricsql',
  stores: () => { writer: TimeSeriesStore; reader: Store },
): void {
  const dashboards = kind === 'influxql' ? DASHBOARDS : VICTORIAMETRICS_DASHBOARDS;
  const open = (name: string, range: Range, picks: Record<string, string> = { device: FAST }) =>
    DashboardView.open(dashboards.find(({ uid }) => uid?.endsWith(name)) as Dashboard, stores().reader, range, picks);
  const valuesOf = async (view: DashboardView, title: string) => (await view.lines(title)).flatMap(known);

  async function emptyQueries(range: Range): Promise<string[]> {
    const empty: string[] = [];
    for (const { uid = '' } of dashboards) {
      const view = await open(uid, uid.endsWith('daily') ? RANGES['30 days'] : range);
      for (const panel of view.panels) {
        const queries = await view.load(panel);
        if (queries.some((lines) => lines.flatMap(known).length === 0)) empty.push(`${uid}: ${panel.title}`);
      }
      for (const name of ['site', 'device', 'metric'])
        if (view.choices[name]?.length === 0) empty.push(`${uid}: $${name}`);
    }
    return empty;
  }

  let emptyBeforeRollups: string[];

  beforeAll(async () => {
    const { writer, reader } = stores();
    await writer.ensureDatabase();
    expect((await writer.write(points())).rejected).toEqual([]);
    if (kind === 'metricsql') {
      // The same site and device in another database, and another site in this one. No figure may include them.
      const foreign = [
        reading(FAST, NOW_MS - 1, { temperature: 99, other: 1 }),
        reading('meter', meterDay(1), { energy: 9_000 }),
        label(FAST, 'Foreign', 'Barn', NOW_MS),
      ];
      await sendLines(reader.url, 'other', foreign.map(encodePoint).join('\n'));
      await writer.write(
        foreign.map(({ measurement, tags, fields, timeNs }) => ({
          measurement,
          tags: { ...tags, site: 'zoo' },
          fields,
          timeNs,
        })),
      );
      await eventually(async () => {
        await fetch(`${reader.url}/internal/force_flush`);
        const view = await open('fleet', last(HOUR));
        expect((await view.annotations()).flat()).toHaveLength(2);
      });
      await fetch(`${reader.url}/internal/resetRollupResultCache`);
    }
    emptyBeforeRollups = await emptyQueries(RANGES['30 days']);
    if (kind === 'influxql') await rollUpAndExpire(writer, reader.url);
  });

  it('has data in every panel of a store without rollups', () => {
    expect(emptyBeforeRollups).toEqual([]);
  });

  it.each(Object.entries(RANGES))('has data for every query and variable over %s', async (_, range) => {
    expect(await emptyQueries(range)).toEqual([]);
  });

  it.each(Object.entries(RANGES))('marks alerts at their exact time over %s', async (_, range) => {
    for (const { uid = '' } of dashboards) {
      expect(await (await open(uid, range)).annotations()).toEqual([
        [[NOW_MS - 10 * MINUTE, 'too-warm', FAST]],
        [[NOW_MS - 4 * MINUTE, 'too-warm', FAST]],
      ]);
    }
    expect((await (await open('device', range, { device: SLOW })).annotations()).flat()).toEqual([]);
  });

  it('shows an outage in every chart, as one gap or as zero readings', async () => {
    let checked = 0;
    for (const { uid = '' } of dashboards.filter((each) => !each.uid?.endsWith('daily'))) {
      const view = await open(uid, last(HOUR));
      for (const panel of view.panels.filter(({ type }) => type === 'timeseries' || type === 'state-timeline')) {
        const lines = (await view.load(panel)).flat().filter(({ name }) => !name.startsWith(SLOW));
        for (const line of lines) {
          const label = `${uid}: ${panel.title}: ${line.name}`;
          checked++;
          if (panel.title?.startsWith('Readings per minute')) {
            const at = (ms: number) => line.values[line.times.findIndex((timeMs) => timeMs >= ms)];
            expect([at(OUTAGE.fromMs + 5 * MINUTE), at(OUTAGE.toMs + 5 * MINUTE)], label).toEqual([0, 6]);
            continue;
          }
          const gaps = gapsOf(panel, line);
          expect(gaps, label).toHaveLength(1);
          expect(Math.abs(gaps[0]![0] - OUTAGE.fromMs), label).toBeLessThan(30_000);
          expect(Math.abs(gaps[0]![1] - OUTAGE.toMs), label).toBeLessThan(30_000);
        }
      }
    }
    expect(checked).toBeGreaterThan(60);
  });

  it.each([15 * MINUTE, 6 * HOUR, DAY, 2 * DAY, 30 * DAY])(
    'keeps the line of a sensor that reports every five minutes over %i ms',
    async (spanMs) => {
      for (const [name, title] of [
        ['fleet', 'Temperature'],
        ['device', '$metric'],
      ] as const) {
        const view = await open(name, last(spanMs), { device: SLOW });
        const [line] = (await view.lines(title)).filter((each) => each.name !== FAST && each.name !== 'attic');
        expect(known(line!).length).toBeGreaterThan(1);
        expect(new Set(known(line!))).toEqual(new Set([10]));
        expect(gapsOf(view.panel(title), line!)).toEqual([]);
      }
    },
  );

  it('does not mix rollups into intervals shorter than a minute', async () => {
    const [mean] = await (await open('device', last(15 * MINUTE))).lines('$metric');
    expect(new Set(known(mean!))).toEqual(new Set([20, 21]));
  });

  it.each([
    ['a year', last(365 * DAY), 57 * 48],
    ['30 days', { fromMs: HISTORY.toMs - 30 * DAY, toMs: HISTORY.toMs }, 27 * 48],
    ['a day', { fromMs: HISTORY.toMs - DAY, toMs: HISTORY.toMs }, 48],
    ['15 minutes', { fromMs: HISTORY.fromMs, toMs: HISTORY.fromMs + 15 * MINUTE }, 2],
  ])('has the right figures for %s of old readings', async (_, range, count) => {
    const view = await open('device', range, { device: 'attic' });
    const figures = await Promise.all(['Last', 'Minimum', 'Maximum', 'Readings'].map((title) => valuesOf(view, title)));
    expect(figures).toEqual([[8], [4], [8], [count]]);
    expect(view.choices['metric']).toContain('moisture');
    expect((await valuesOf(view, '$metric')).length).toBeGreaterThan(0);
    const fleet = await open('fleet', range);
    const row = (await fleet.lines('Temperature range by device')).filter(({ tags }) => tags['device'] === 'attic');
    expect(row.flatMap(known)).toEqual([4, 6, 8]);
    const rates = (await fleet.lines('Readings per minute by device')).find(({ name }) => name === 'attic');
    expect(Math.max(...(known(rates!) as number[]))).toBeGreaterThan(0);
  });

  it.each(['30 days', 'a year'] as const)('shows an outage of three days over %s', async (name) => {
    const view = await open('device', RANGES[name], { device: 'attic' });
    const [mean] = await view.lines('$metric');
    expect(new Set(known(mean!))).toEqual(new Set([6]));
    // A year's interval is a day, which Grafana starts at local midnight for VictoriaMetrics.
    const endMs = HISTORY_OUTAGE.toMs - (kind === 'metricsql' && name === 'a year' ? ZONE.offsetMs : 0);
    expect(gapsOf(view.panel('$metric'), mean!).map(([, toMs]) => toMs)).toEqual([endMs]);
  });

  it.each(Object.entries(RANGES))('counts a reading once, though it is also in a rollup, over %s', async (_, range) => {
    const stored = points().filter(({ tags, timeNs, measurement }) => {
      const ms = Number(timeNs / 1_000_000n);
      return measurement === 'reading' && tags['device'] === SLOW && ms > range.fromMs && ms <= range.toMs;
    });
    expect(await valuesOf(await open('device', range, { device: SLOW }), 'Readings')).toEqual([stored.length]);
  });

  it('shows current figures: each device once, and no node that is down', async () => {
    const view = await open('fleet', last(HOUR));
    expect((await view.lines('Devices per gateway')).map(({ name }) => name)).toEqual(['gateway-1']);
    expect([[6], [7]]).toContainEqual(await valuesOf(view, 'Readings per minute'));
    const rates = await valuesOf(await open('gateways', last(15 * MINUTE)), 'Stored per second');
    expect(rates.toSorted()[Math.floor(rates.length / 2)]).toBe(10);
  });

  it('lists current values by location and label, with the age of the oldest', async () => {
    const view = await open('fleet', last(15 * MINUTE));
    const rows = await view.rows('Current values');
    const slowMs = times(last(2 * DAY), 5 * MINUTE + 700).at(-1);
    expect(rows.filter(({ device }) => device === SLOW)).toEqual([
      { device: SLOW, measured: slowMs, temperature: 10, humidity: 40 },
    ]);
    expect(rows.filter(({ device }) => device !== SLOW)).toEqual([
      {
        location: 'Cold room',
        label: '101',
        device: 'plug',
        measured: NOW_MS - 5 * HOUR,
        humidity: 40,
        co2: 400,
        moisture: 30,
        power: 0,
      },
      {
        location: 'Greenhouse',
        label: 'Tomatoes',
        device: FAST,
        measured: NOW_MS - 9_999,
        temperature: 21,
        humidity: 40,
      },
      { location: 'House', label: 'Attic', device: 'attic' },
    ]);
    expect(view.panels[0]?.title).toBe('Current values');
    expect(shown(view.panel('Current values'), 'measured', NOW_MS - 5 * HOUR)).toBe('5 hours ago');
    expect(shown(view.panel('Current values'), 'temperature', 21)).toBe('21.0 °C');
  });

  it('lists a device in a site with no labels and none of the listed metrics', async () => {
    const view = await open('fleet', last(DAY), { site: 'yard' });
    expect(await view.rows('Current values')).toEqual([{ device: 'gate', measured: NOW_MS - HOUR }]);
  });

  /** The meter's values by day, from day 1 on. */
  async function meterDays(title: string, range: Range): Promise<unknown[][]> {
    const lines = await (await open('daily', range, { metric: 'energy' })).lines(title);
    const { times, values } = lines.find(({ tags }) => tags['device'] === 'meter')!;
    return times.map((ms, row) => [(ms - METER_START_MS) / DAY, values[row]]).filter(([day]) => Number(day) >= 1);
  }

  it.each([
    ['a week', { fromMs: meterDay(1), toMs: meterDay(8) }],
    ['a year', last(365 * DAY)],
  ])('has consumption, lows and highs per local day over %s', async (_, range) => {
    const days = (...values: number[]) => values.map((value, index) => [index + 1, value]);
    expect(await meterDays('Energy per day', range)).toEqual(days(24, 24, 24, 12, 36, 24));
    expect(await meterDays('Lowest $metric per day', range)).toEqual(days(524, 0.25, 0, 37.75, 79.75, 85.75));
    expect(await meterDays('Highest $metric per day', range)).toEqual(days(547.75, 558.25, 37.5, 49.5, 85.5, 109.5));
  });

  it.runIf(kind === 'metricsql')('keeps databases and sites on one server apart', async () => {
    const own = await open('device', last(HOUR));
    expect([own.choices['db'], own.choices['site']]).toEqual([
      ['lattice', 'other'],
      [SITE, 'yard', 'zoo'],
    ]);
    expect(await valuesOf(own, 'Maximum')).toEqual([21]);
    const other = await open('device', last(HOUR), { db: 'other', device: FAST });
    expect(other.choices['site']).toEqual([SITE]);
    expect(await valuesOf(other, 'Minimum')).toEqual([99]);
  });

  it('offers only numeric metrics, and shows the picked one in its unit', async () => {
    const view = await open('device', last(HOUR), { device: FAST, metric: 'pressure' });
    const offered = view.choices['metric']?.filter(
      (name) => !['moisture', 'contact', 'co2', 'energy', 'power'].includes(name),
    );
    expect(offered).toEqual(['error_count', 'humidity', 'pressure', 'temperature']);
    for (const title of ['Last', 'Minimum', 'Maximum', '$metric', 'Latest readings']) {
      const [line] = await view.lines(title);
      expect(shown(view.panel(title), line!.name, Number(known(line!)[0])), title).toBe('1013.0 hPa');
    }
  });
}
