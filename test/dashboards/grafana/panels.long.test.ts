import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DASHBOARDS, INFLUXDB_DASHBOARDS, VICTORIAMETRICS_DASHBOARDS } from '../../../dashboards/grafana/dashboards.ts';
import { releasedDashboards, releases } from '../../compatibility/releases.ts';
import { describeWithPeers, isInstalled } from '../../support/peers.ts';
import { firstOf, IS_FULL, sweep } from '../../support/tier.ts';
import { DashboardView, gapsOf, type Line, type Range, shortTitle, shown } from '../support/grafana-view.ts';
import { PANEL_CHECKS } from '../support/panel-checks.ts';
import {
  DAY,
  type Driver,
  type Exported,
  FAST,
  HEALTH_SITE,
  HISTORY,
  HOUR,
  IMPORT,
  last,
  MINUTE,
  midnight,
  NEPAL,
  NOW_MS,
  OUTAGE,
  SeededSite,
  SLOW,
} from '../support/seeded-site.ts';

const RECENT = { '15 minutes': last(15 * MINUTE), '30 days': last(30 * DAY), 'a year': last(365 * DAY) };
const RANGES = {
  ...RECENT,
  '6 hours': last(6 * HOUR),
  'an imported hour': IMPORT,
  'parts of imported minutes': { fromMs: IMPORT.fromMs + 15_000, toMs: IMPORT.fromMs + 615_000 },
  'an expired day': { fromMs: HISTORY.toMs - DAY, toMs: HISTORY.toMs },
  'an expired hour': { fromMs: HISTORY.toMs - HOUR, toMs: HISTORY.toMs },
};
const SENSORS = [
  [FAST, 'temperature'],
  [SLOW, 'temperature'],
  ['logger', 'temperature'],
  // `valve_open` holds a percentage, although its name suggests an open/closed state.
  ['logger', 'valve_open'],
  ['attic', 'temperature'],
  ['attic', 'contact'],
  ['door', 'contact'],
  ['tank', 'probe'],
  ['freezer', 'DS18B20-1.temperature'],
] as const;
type Span = keyof typeof RANGES;
const SPANS = Object.keys(RANGES) as Span[];
/** By default, the cases cover each time range and each sensor at least once. `npm run test:full` runs every combination. */
const DEVICE_CASES = sweep<[Span, device: string, metric: string][]>(
  [
    ['15 minutes', FAST, 'temperature'],
    ['15 minutes', 'tank', 'probe'],
    ['15 minutes', 'attic', 'temperature'],
    ['6 hours', 'door', 'contact'],
    ['6 hours', 'freezer', 'DS18B20-1.temperature'],
    ['30 days', SLOW, 'temperature'],
    ['a year', 'attic', 'temperature'],
    ['an imported hour', 'logger', 'valve_open'],
    ['parts of imported minutes', 'logger', 'temperature'],
    ['an expired day', 'attic', 'contact'],
    ['an expired hour', 'attic', 'temperature'],
  ],
  SPANS.flatMap((span) => SENSORS.map((sensor): [Span, string, string] => [span, ...sensor])),
);
const FLEET_CASES = sweep<[Span, metric: string][]>(
  [
    ['15 minutes', 'contact'],
    ['30 days', 'temperature'],
    ['parts of imported minutes', 'temperature'],
    ['an expired day', 'contact'],
  ],
  SPANS.flatMap((span) => ['temperature', 'contact'].map((metric): [Span, string] => [span, metric])),
);
const RECENT_SPANS = Object.keys(RECENT) as Span[];
const NODE_BOARDS = ['gateways', 'brokers', 'time'];
const RELEASED = releasedDashboards('0.3.0');
/** The releases after 0.3.0. Their dashboards are also tested against the expected figures in PANEL_CHECKS. */
const LATER_RELEASES = releases('dashboards.json.gz').slice(1);

const SETS = { embedded: DASHBOARDS, influx: INFLUXDB_DASHBOARDS, victoriametrics: VICTORIAMETRICS_DASHBOARDS };
const [MINUTES, HOURS] = ['"1m".reading', '"1h".reading'];

const known = ({ values }: Line): unknown[] => values.filter((value) => value !== null);

const [embedded, influx, victoria] = [
  new SeededSite('embedded'),
  new SeededSite('influx'),
  new SeededSite('victoriametrics'),
];
// Starts the sites early, since they mostly wait for writes to become visible. Each site's suite reports a failed start.
beforeAll(() => {
  if (!IS_FULL) return;
  if (isInstalled('influxd')) influx.start().catch(() => {});
  if (isInstalled('victoria-metrics')) victoria.start().catch(() => {});
});
afterAll(() => Promise.all([embedded, influx, victoria].map((site) => site.stop())));

describe('dashboards over the embedded store', () => suite(embedded));
describeWithPeers('dashboards over InfluxDB [full]', ['influxd'], () => suite(influx));
describeWithPeers('dashboards over VictoriaMetrics [full]', ['victoria-metrics'], () => suite(victoria));

function suite(site: SeededSite): void {
  const isMetricsQl = site.driver === 'victoriametrics';
  const current = SETS[site.driver];
  const names = current.map(({ uid = '' }) => uid.replace(/.*-/, ''));
  let sensors: Line['tags'][] = [];
  let days: Exported[];
  let consumption: Exported[];

  function open(name: string, range: Range, picks: Record<string, string> = {}, dashboards = current) {
    const dashboard = dashboards.find(({ uid }) => uid === `lattice-${isMetricsQl ? 'vm-' : ''}${name}`)!;
    return DashboardView.open(
      dashboard,
      site.reader,
      range,
      { device: FAST, ...(NODE_BOARDS.includes(name) && { site: HEALTH_SITE }), ...picks },
      NEPAL,
    );
  }

  async function compare(
    name: string,
    range: Range,
    picks: Record<string, string>,
    dashboards = current,
    set: Driver | '0.4.0' = dashboards === INFLUXDB_DASHBOARDS ? 'influx' : site.driver,
  ): Promise<void> {
    const view = await open(
      name,
      range,
      { ...(range.toMs === HISTORY.toMs && { resolution: MINUTES }), ...picks },
      dashboards,
    );
    for (const [variable, value] of Object.entries(picks)) expect(view.choices[variable]).toContain(value);
    const visible = (rows: Exported[]) =>
      rows.filter(({ device }) => device !== 'attic' || view.value('resolution') !== 'reading');
    const figures = { readings: visible(site.readings), days: visible(days), rolledUpMs: site.rolledUpMs, consumption };
    for (const { title = '' } of view.panels) {
      const check = PANEL_CHECKS[name]?.[shortTitle(title)];
      if (check === undefined) throw new Error(`"${title}" of ${name} has no entry in PANEL_CHECKS`);
      await check({ view, title, range, isMetricsQl, set, sensors, ...figures }).catch((error) => {
        throw Object.assign(error, { message: `"${title}" for ${Object.values(picks)}: ${error.message}` });
      });
    }
  }

  async function expectData(boards: string[], range: Range, dashboards = current): Promise<void> {
    for (const name of boards) {
      const view = await open(name, name === 'daily' ? RECENT['30 days'] : range, {}, dashboards);
      for (const panel of view.panels)
        for (const lines of await view.load(panel))
          expect(lines.flatMap(known).length, `${name}: ${panel.title}`).toBeGreaterThan(0);
    }
  }

  beforeAll(async () => {
    await site.start();
    days = await site.exported('export --every 1d --metric temperature');
    // Only the `cost` column is taken from this export, because --cost also adds remarks about prices to the `note` column.
    const priced = await site.exported('consumption --cost --from 40d');
    consumption = (await site.exported('consumption --from 40d')).map((row, at) => ({
      ...row,
      cost: priced[at]!.cost,
    }));
    const listed = expect.arrayContaining(['101 (plug)', FAST, SLOW, 'attic', 'logger']);
    await site.until(async () =>
      expect((await open('device', last(HOUR), {}, releasedDashboards('0.4.0'))).texts['device']).toEqual(listed),
    );
    // VictoriaMetrics lists an imported device before its values can be read, so the sensor list may need another lookup.
    await site.until(async () => {
      const view = await open('device', IMPORT, { device: 'logger', metric: 'valve_open' });
      expect(view.choices['metric']).toEqual(expect.arrayContaining(['temperature', 'valve_open']));
      expect(await view.drawn('State')).toEqual([]);
    });
    if (site.driver === 'embedded')
      sensors = (await site.query(`SELECT count("value") FROM "lattice_value" WHERE "site" = 'home' GROUP BY *`)).map(
        ({ tags = {} }) => tags,
      );
  });

  it('has no dashboard without checks', () => expect(names).toEqual([...Object.keys(PANEL_CHECKS), ...NODE_BOARDS]));

  it.each(firstOf(FLEET_CASES))('Fleet shows the exported figures over %s, for %s', (span, metric) =>
    compare('fleet', RANGES[span], { metric }),
  );

  it.each(firstOf(DEVICE_CASES))('Device shows the exported figures over %s, for %s %s', (span, device, metric) =>
    compare('device', RANGES[span], { device, metric }),
  );

  it.each(sweep([30], [5, 30, 365]))('Daily shows the exported figures over %i days', async (count) => {
    expect(consumption).toContainEqual(expect.objectContaining({ device: 'meter', ts: midnight(3), consumption: 12 }));
    expect(consumption.find(({ device }) => device === 'heater')?.note).toContain('unknown-kind');
    expect(consumption.find(({ device }) => device === 'grid')?.export).toBeGreaterThan(0);
    await compare('daily', { fromMs: midnight(count), toMs: NOW_MS }, { metric: 'temperature' });
  });

  it.each(sweep<Span[]>(['30 days'], RECENT_SPANS))('has node health and alerts over %s', async (span) => {
    const range = RANGES[span];
    await expectData(NODE_BOARDS, range);
    for (const name of names) {
      const markers = (await (await open(name, range)).annotations()).map((all) =>
        all.filter(([, rule]) => rule === 'too-warm'),
      );
      expect(markers).toEqual([[[NOW_MS - 10 * MINUTE, 'too-warm', FAST]], [[NOW_MS - 4 * MINUTE, 'too-warm', FAST]]]);
    }
    expect((await (await open('device', range, { device: SLOW })).annotations()).flat()).toEqual([]);
  });

  it.each(sweep<Span[]>(['30 days'], RECENT_SPANS))(
    "has data for every query of 0.3.0's dashboards over %s",
    async (span) => {
      const range = RANGES[span];
      await expectData(names, range, RELEASED);
      const rows = await (await open('fleet', range, {}, RELEASED)).rows('Current values');
      expect(rows).toContainEqual(expect.objectContaining({ device: 'plug', label: '101', co2: 400, power: 0 }));
    },
  );

  it.each(LATER_RELEASES)('shows the exported figures in the dashboards of %s [full]', async (release) => {
    const released = releasedDashboards(release, site.driver === 'embedded');
    const set = release === '0.4.0' ? release : site.driver;
    const metric = 'temperature';
    await compare('fleet', RANGES['6 hours'], { metric }, released, set);
    await compare('fleet', RANGES['an expired day'], { metric: 'contact' }, released, set);
    await compare('device', RANGES['6 hours'], { device: FAST, metric }, released, set);
    await compare('device', RANGES['6 hours'], { device: 'door', metric: 'contact' }, released, set);
    await compare('device', RANGES['an expired day'], { device: 'attic', metric }, released, set);
    await compare('daily', { fromMs: midnight(30), toMs: NOW_MS }, { metric }, released, set);
    await expectData(NODE_BOARDS, RECENT['15 minutes'], released);
  });

  it("shows each running gateway's devices, and stacks the rates to the site's total", async () => {
    const view = await open('gateways', last(HOUR));
    expect(Object.keys(await view.stats('Devices per gateway'))).toEqual(['gateway-1']);
    expect(await view.drawn('Stored per second')).toHaveLength(2);
    expect(view.panel('Stored per second').fieldConfig?.defaults.custom.stacking.mode).toBe('normal');
  });

  it("shows a node's outage as one gap in every chart", async () => {
    let checked = 0;
    for (const name of NODE_BOARDS) {
      const view = await open(name, last(HOUR));
      for (const panel of view.panels.filter(({ type }) => type === 'timeseries' || type === 'state-timeline'))
        for (const line of (await view.load(panel)).flat()) {
          checked++;
          const errors = gapsOf(panel, line).map(([fromMs, toMs]) =>
            Math.max(Math.abs(fromMs - OUTAGE.fromMs), Math.abs(toMs - OUTAGE.toMs)),
          );
          expect(
            errors.map((ms) => ms < 30_000),
            `${name}: ${panel.title}: ${line.name}`,
          ).toEqual([true]);
        }
    }
    expect(checked).toBeGreaterThan(50);
    const rates = (await (await open('gateways', last(15 * MINUTE))).lines('Stored per second')).flatMap(known);
    expect(rates.toSorted()[Math.floor(rates.length / 2)]).toBe(10);
  });

  it.each(sweep([6 * HOUR, 30 * DAY], [6 * HOUR, 2 * DAY, 30 * DAY, 365 * DAY]))(
    'draws an hourly sensor as a line, and an outage of days as a gap, over %i ms',
    async (spanMs) => {
      for (const [name, title] of [
        ['fleet', 'Temperature'],
        ['device', '$metric'],
      ] as const)
        for (const device of spanMs < 30 * DAY ? [SLOW] : [SLOW, 'attic']) {
          const view = await open(name, last(spanMs), { device, ...(device === 'attic' && { resolution: HOURS }) });
          const line = (await view.lines(title)).find(
            ({ tags }) => (tags['device'] ?? tags['sensor']?.split(':')[0] ?? device) === device,
          )!;
          expect(known(line).length).toBeGreaterThan(1);
          expect(gapsOf(view.panel(title), line)).toHaveLength(device === SLOW ? 0 : 1);
        }
    },
  );

  it('lists current values by location and label, with the age of the oldest', async () => {
    const view = await open('fleet', last(HOUR));
    const rows = await view.rows('Current values');
    const plug = { device: 'plug', measured: NOW_MS - 5 * HOUR, co2: 400, moisture: 30, power: 0 };
    const probes = (names: (probe: string) => object) =>
      [1, 2].map((at) => ({
        ...names(`DS18B20-${at}`),
        location: 'Cellar',
        device: 'freezer',
        measured: expect.any(Number),
        temperature: -19 - at,
      }));
    const expected = {
      embedded: [
        { ...plug, location: 'Barn', sensor: '101' },
        ...probes((name) => ({ sensor: `Icebox: ${name} temperature` })),
      ],
      victoriametrics: [
        { ...plug, location: 'Barn', label: '101', sensor: '-' },
        ...probes((name) => ({ label: 'Icebox', sensor: `${name}.temperature` })),
      ],
      influx: [plug],
    };
    expect(rows.filter(({ device }) => device === 'plug' || device === 'freezer')).toEqual(expected[site.driver]);
    if (site.driver !== 'influx') expect(rows.map(({ device }) => device)).toContain('silent');
    else
      expect(
        await (await open('fleet', last(HOUR), { metric: 'DS18B20-2.temperature' })).rows('Current values'),
      ).toContainEqual(expect.objectContaining({ device: 'freezer', 'DS18B20-2.temperature': -21 }));
    expect(rows.find(({ device }) => device === 'door')).toMatchObject({
      measured: NOW_MS - 8 * HOUR,
      contact: 1,
      battery: 88,
    });
    const texts = Object.entries({ measured: NOW_MS - 5 * HOUR, temperature: 21, contact: 1, door: 1, battery: 88 });
    expect(texts.map((cell) => shown(view.panel('Current values'), ...cell))).toEqual([
      '5 hours ago',
      '21.0 °C',
      'Closed',
      'on',
      site.driver === 'embedded' ? '88 %' : '88',
    ]);
  });

  if (site.driver !== 'influx')
    it('names devices and metrics by their labels, and opens on a metric that the device has', async () => {
      const tank = await open('device', last(HOUR), { device: 'tank' });
      expect(tank.choices['device']?.toSorted().join(' ')).toBe(
        `attic door freezer grid heater ${SLOW} ${FAST} logger meter oven plug silent tank well`,
      );
      expect(tank.texts['metric']).toEqual([isMetricsQl ? 'Level (L)' : 'probe']);
      expect(await tank.stats('Maximum')).toEqual({ [isMetricsQl ? 'probe' : 'Level (L)']: '700' });
      const hub = await open('device', last(HOUR), { metric: 'pressure' });
      expect(hub.choices['metric']?.toSorted()).toEqual(['error_count', 'humidity', 'pressure', 'temperature']);
      expect(await hub.stats('Minimum')).toEqual(
        isMetricsQl ? { pressure: '1013.0 hPa' } : { 'Air pressure (hPa)': '1013' },
      );
      const fleet = await open('fleet', last(DAY), { metric: 'power' });
      const legend = async (title: string) => (await fleet.drawn(title)).map(({ name }) => name);
      expect(await legend('$metric by device')).toEqual([isMetricsQl ? '101: power' : '101 (W)']);
      expect(await legend('Temperature')).toContain(
        isMetricsQl ? 'freezer: DS18B20-1.temperature' : 'Icebox: DS18B20-1 temperature',
      );
    });

  it('shows the age of the last value', async () => {
    const stats = async (device: string, metric: string, spanMs: number) =>
      (await open('device', last(spanMs), { device, metric })).stats('Last');
    const value = site.driver === 'embedded' ? { 'Temperature (°C)': '7' } : { temperature: '7.0 °C' };
    expect(await stats('silent', 'temperature', 7 * DAY)).toEqual({ ...value, measured: '3 days ago' });
    expect(await stats('door', 'contact', 6 * HOUR)).toEqual({ contact: 'Closed', measured: '8 hours ago' });
  });

  if (!isMetricsQl) {
    it("shows the exported figures in InfluxDB's dashboards, at each resolution", async () => {
      await compare('fleet', RANGES['6 hours'], { metric: 'temperature' }, INFLUXDB_DASHBOARDS);
      await compare('device', RANGES['an expired day'], { device: 'attic', resolution: MINUTES }, INFLUXDB_DASHBOARDS);
      const month = { fromMs: HISTORY.toMs - 30 * DAY, toMs: HISTORY.toMs };
      await compare('device', month, { device: 'attic', resolution: HOURS }, INFLUXDB_DASHBOARDS);
      await compare(
        'daily',
        { fromMs: midnight(30), toMs: midnight(2) - 1 },
        { resolution: MINUTES },
        INFLUXDB_DASHBOARDS,
      );
    });

    it('offers the devices and fields of a site without a sensor list', async () => {
      const view = await open('device', last(HOUR), { site: 'zoo' });
      expect(view.texts['device']).toEqual([FAST]);
      expect(view.choices['metric']?.filter((name) => /^(?:tq|seq|mode|pressure)/.test(name))).toEqual(['pressure']);
      expect((await view.drawn('Maximum'))[0]?.values).toEqual([99]);
      const fleet = await open('fleet', last(HOUR), { site: 'zoo' });
      for (const title of ['$metric by device', 'Temperature']) expect(await fleet.drawn(title)).toHaveLength(1);
      expect(await fleet.drawn('State by device')).toEqual([]);
    });

    it('keeps the sensor list out of statements that select by tag in all measurements', async () => {
      for (const tag of ['device', 'metric', 'label', 'location', 'sensor', 'version']) {
        await site.query(`DROP SERIES WHERE "${tag}" = 'nobody'`);
        expect(await site.query(`SHOW TAG VALUES WITH KEY = "site" WHERE "${tag}" = 'nobody'`)).toEqual([]);
      }
    });
  }

  if (isMetricsQl)
    it('offers each database and its sites', async () => {
      expect((await open('device', last(HOUR))).choices).toMatchObject({
        db: ['lattice', 'other'],
        site: ['home', 'zoo'],
      });
      expect((await open('device', last(HOUR), { db: 'other' })).choices['site']).toEqual(['home']);
    });
  else
    it('needs no rollup policies, as on InfluxDB 2 and 3', async () => {
      await site.dropRollups();
      site.readings = site.readings.filter(({ device }) => device !== 'attic');
      await compare('device', IMPORT, { device: 'logger', metric: 'temperature' });
      await compare('fleet', last(6 * HOUR), { metric: 'temperature' });
    });
}
