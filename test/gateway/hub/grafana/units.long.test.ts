import { describe, expect, it } from 'vitest';
import { HOUR_MS } from '../../../../core/hub/history.ts';
import { outputOf, storeTargetSchema } from '../../../../core/store-client/index.ts';
import { systemClock as clock } from '../../../../core/time/index.ts';
import { DASHBOARDS, VICTORIAMETRICS_DASHBOARDS } from '../../../../dashboards/grafana/index.ts';
import { SiteList } from '../../../../gateway/hub/grafana/site-list.ts';
import { createStore } from '../../../../gateway/outputs/index.ts';
import { cleanup } from '../../../broker/support/harness.ts';
import { DashboardView } from '../../../dashboards/support/grafana-view.ts';
import { PASSWORD, startEmbedded, startVictoriaMetrics, USERNAME } from '../../../store/servers.ts';
import { eventually } from '../../../support/eventually.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { TestHub } from '../directory-fixture.ts';

const TITLE = "shows no earlier installation's reading in the present unit";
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
  hub.report('shop', { 'device/cold': probe('°F'), 'device/hall': probe('°C'), 'device/gone': probe('°C') });
  hub.directory.enter('shop', { id: '2', installation: '2', others: [[0, nowMs - 30 * HOUR_MS]] });
  hub.report('shop', { 'device/cold': probe('°C'), 'device/hall': probe('°C') });
  const reading = (device: string, hours: number, value: number) => ({
    measurement: 'reading',
    tags: { site: 'shop', device },
    fields: { probe: value },
    timeNs: BigInt(nowMs - hours * HOUR_MS) * 1_000_000n,
  });
  await store.ensureDatabase();
  await store.write([reading('cold', 40, 39), reading('cold', 1, 4), reading('hall', 40, 20), reading('gone', 40, 21)]);
  // VictoriaMetrics hides the newest samples.
  const earlier = Object.assign(Object.create(clock), { wallMs: () => nowMs - HOUR_MS });
  await new SiteList('shop', { store, descriptor: outputOf(config) }, earlier).update(
    {
      revision: '1',
      quota: { seriesMax: 9, valuesPerDayMax: 9 },
      descriptions: () => hub.directory.descriptions('shop'),
    },
    new AbortController().signal,
  );
  const open = (name: string) =>
    DashboardView.open(
      (isVictoria ? VICTORIAMETRICS_DASHBOARDS : DASHBOARDS).find(({ uid }) => uid?.endsWith(name))!,
      login,
      { fromMs: nowMs - 48 * HOUR_MS, toMs: nowMs },
      { device: 'cold' },
    );
  await eventually(async () => {
    if (isVictoria) await (await fetch(`${server.url}/internal/force_flush`)).text();
    expect((await open('device')).value('metric:text')).toMatch(/\(°F until .{16} UTC, then °C\)$/);
    const fleet = await open('fleet');
    const drawn = (await fleet.drawn('Temperature')).flatMap(({ values }) => values.filter(Boolean));
    expect(new Set(drawn)).toEqual(new Set([20, 21]));
    expect((await fleet.rows('Current values')).flatMap((row) => row['temperature'] ?? [])).toEqual(
      isVictoria ? [] : [4],
    );
  });
}

describe('on the embedded store', () => {
  it(TITLE, async () => check(await startEmbedded(), 'embedded'));
});

describeWithPeers('on VictoriaMetrics', ['victoria-metrics'], () => {
  it(TITLE, async () => check(await startVictoriaMetrics(), 'victoriametrics'));
});
