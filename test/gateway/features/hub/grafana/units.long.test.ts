import { describe, expect, it } from 'vitest';
import { systemClock as clock } from '../../../../../core/base/time/index.ts';
import { HOUR_MS } from '../../../../../core/base/time/units.ts';
import { outputOf, storeTargetSchema } from '../../../../../core/clients/store-client/index.ts';
import {
  DASHBOARDS,
  INFLUXDB_DASHBOARDS,
  VICTORIAMETRICS_DASHBOARDS,
} from '../../../../../dashboards/grafana/dashboards.ts';
import { SiteList } from '../../../../../gateway/features/hub/grafana/site-list.ts';
import { siteSensors } from '../../../../../gateway/features/hub/grafana/site-sensors.ts';
import { createStore } from '../../../../../gateway/outputs/index.ts';
import { cleanup } from '../../../../broker/support/harness.ts';
import { DashboardView } from '../../../../dashboards/support/grafana-view.ts';
import { PASSWORD, startEmbedded, startInfluxd, startVictoriaMetrics, USERNAME } from '../../../../store/servers.ts';
import { eventually } from '../../../../support/eventually.ts';
import { describeWithPeers } from '../../../../support/peers.ts';
import { TestHub } from '../directory-fixture.ts';

const TITLE = 'never mixes two units of a sensor, and shows the others in full';
const probe = (unit: string) => ({
  state: 'online',
  staleAfterMs: 1,
  types: { probe: 'number' },
  units: { probe: unit },
});

async function check(server: { url: string; stop(): Promise<unknown> }, driver: string): Promise<void> {
  const [login, isVictoria] = [
    { url: server.url, username: USERNAME, password: PASSWORD },
    driver === 'victoriametrics',
  ];
  const config = storeTargetSchema.parse({ ...login, driver });
  const [store, hub, nowMs] = [createStore(config, { clock }), new TestHub(), Date.now()];
  cleanup(() => store.close().then(() => server.stop()));
  const [celsius, fahrenheit] = [probe('°C'), probe('°F')];
  hub.report('shop', {
    'device/cold': fahrenheit,
    'device/mute': fahrenheit,
    'device/hall': probe('Cel'),
    'device/gone': celsius,
  });
  hub.directory.enter('shop', { id: '2', installation: '2', others: [[0, nowMs - 10 * HOUR_MS]] });
  hub.report('shop', { 'device/cold': celsius, 'device/mute': celsius, 'device/hall': celsius });
  const reading = (device: string, hours: number, value: number) => ({
    measurement: 'reading',
    tags: { site: 'shop', device },
    fields: { probe: value },
    timeNs: BigInt(nowMs - hours * HOUR_MS) * 1_000_000n,
  });
  await store.ensureDatabase();
  await store.write([
    reading('cold', 40, -4),
    reading('cold', 10.001, 39),
    reading('cold', 9, 6),
    reading('cold', 1, 4),
    reading('mute', 11, 41),
    reading('hall', 12, 20),
    reading('gone', 40, 21),
  ]);
  // Dates the site's sensor list an hour back, since VictoriaMetrics leaves very recent samples out of query results.
  const earlier = Object.assign(Object.create(clock), { wallMs: () => nowMs - HOUR_MS });
  await new SiteList('shop', { store, descriptor: outputOf(config) }, earlier).update(
    {
      revision: '1',
      quota: { seriesMax: 9, valuesPerDayMax: 9 },
      descriptions: () => hub.directory.descriptions('shop'),
    },
    new AbortController().signal,
  );
  const open = (name: string, device = 'cold', toMs = nowMs, hours = 48) =>
    DashboardView.open(
      (isVictoria ? VICTORIAMETRICS_DASHBOARDS : driver === 'influx' ? INFLUXDB_DASHBOARDS : DASHBOARDS).find(
        ({ uid }) => uid?.endsWith(name),
      )!,
      login,
      { fromMs: nowMs - hours * HOUR_MS, toMs },
      { device },
    );
  await eventually(async () => {
    if (isVictoria) await (await fetch(`${server.url}/internal/force_flush`)).text();
    expect((await open('device')).value('metric')).toBe('probe');
  });
  const shown = async (view: DashboardView, title: string) =>
    new Set((await view.drawn(title)).flatMap(({ values }) => values.filter(Boolean)));
  const [fleet, device, daily] = [await open('fleet'), await open('device'), await open('daily')];
  if (isVictoria) expect(device.value('metric:text')).toMatch(/\(°C since .{16} UTC\)$/);
  if (driver === 'influx') expect(device.value('since:text')).toMatch(/^°C since .{16} UTC$/);
  const ranges = async (view: DashboardView) =>
    (await view.rows('$metric range by device'))
      .map((row) => ['device', 'lowest', 'mean', 'highest'].map((name) => row[name] ?? row[`${name}: probe`]).join(' '))
      .sort();
  const temperatures = (await fleet.rows('Current values')).flatMap((row) => row['temperature'] ?? []);
  if (driver === 'embedded') {
    for (const title of ['Temperature', '$metric by device'])
      expect(await shown(fleet, title), title).toEqual(new Set([4, 6, 20, 21]));
    expect(temperatures).toEqual([4, 21, 20]);
    expect(await ranges(fleet)).toEqual(['cold 4 5 6', 'gone 21 21 21', 'hall 20 20 20']);
  } else {
    expect([fleet.value('changed'), daily.value('changed')]).toEqual(['cold|mute', 'cold|mute']);
    expect(await shown(fleet, '$metric by device')).toEqual(new Set([20, 21]));
    expect([...(await shown(fleet, 'Temperature')), ...temperatures]).toEqual([]);
    expect(await ranges(fleet)).toEqual(['gone 21 21 21', 'hall 20 20 20']);
  }
  expect(await ranges(await open('fleet', 'cold', nowMs, 9.5))).toEqual(['cold 4 5 6']);
  expect(await shown(await open('device', 'cold', nowMs, 9.5), 'Maximum')).toEqual(new Set([6]));
  for (const title of ['Lowest $metric per day', 'Highest $metric per day'])
    expect((await shown(daily, title)).difference(new Set([4, 6])), title).toEqual(new Set([20, 21]));

  // The unit of `cold` changes within the time range. MetricsQL cannot start an aggregation at the stored time of that change, so on
  // VictoriaMetrics these two panels stay empty instead of mixing °F and °C.
  const extremes = isVictoria ? { Minimum: [], Maximum: [] } : { Minimum: [4], Maximum: [6] };
  const panels = { ...extremes, $metric: [4, 6], 'Latest readings': [4, 6] };
  for (const [title, values] of Object.entries(panels))
    expect(await shown(device, title), title).toEqual(new Set(values));
  expect(await shown(device, 'Last')).toContain(4);
  expect(await shown(await open('device', 'hall'), 'Minimum')).toEqual(new Set([20]));
  for (const view of [await open('device', 'mute'), await open('device', 'cold', nowMs - 20 * HOUR_MS)])
    for (const title of ['Last', ...Object.keys(panels)]) expect(await shown(view, title), title).toEqual(new Set());
}

it('lists a metric that only an ended branch had, in its unit', () => {
  const hub = new TestHub();
  hub.report('shop', { 'device/cold': probe('°F') });
  hub.directory.enter('shop', { id: '2', installation: '2', others: [[0, HOUR_MS]] });
  hub.report('shop', { 'device/cold': { ...probe(''), types: { humidity: 'number' }, units: {} } });
  expect(siteSensors('shop', hub.directory.descriptions('shop'))).toMatchObject([
    { metric: 'humidity', isLive: true },
    { metric: 'probe', isLive: false, quantity: 'temperature', scale: expect.closeTo(5 / 9) },
  ]);
});

describeWithPeers('on InfluxDB', ['influxd'], () => {
  it(TITLE, async () => check(await startInfluxd(), 'influx'));
});

describe('on the embedded store', () => {
  it(TITLE, async () => check(await startEmbedded(), 'embedded'));
});

describeWithPeers('on VictoriaMetrics', ['victoria-metrics'], () => {
  it(TITLE, async () => check(await startVictoriaMetrics(), 'victoriametrics'));
});
