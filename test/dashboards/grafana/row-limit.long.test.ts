import { afterAll, beforeAll, expect, it } from 'vitest';
import { ownLogin } from '../../../core/auth/index.ts';
import { systemClock as clock } from '../../../core/base/time/index.ts';
import { DASHBOARDS } from '../../../dashboards/grafana/dashboards.ts';
import { EmbeddedStoreClient, storeTargetSchema } from '../../../gateway/outputs/index.ts';
import { releasedDashboards } from '../../compatibility/releases.ts';
import { SITE_KEY, startEmbedded, type TestServer } from '../../store/servers.ts';
import { eventually } from '../../support/eventually.ts';
import { DashboardView } from '../support/grafana-view.ts';

const DAY_MS = 86_400_000;
const READINGS = 20 * 720;
const LOGIN = ownLogin({ siteKey: SITE_KEY }, 'gateway', 'gateway-1');
const toMs = (Math.floor(Date.now() / DAY_MS) - 1) * DAY_MS;
let server: TestServer;
let store: EmbeddedStoreClient;

const point = (device: string, agoMs: number, fields: Record<string, number | bigint>) => ({
  measurement: 'reading',
  tags: { device, site: 'home' },
  fields,
  timeNs: BigInt(toMs - agoMs) * 1_000_000n,
});

// Lowers the store's limit on points per query, to simulate a fleet so large that both its raw readings and its minute rollups exceed it.
beforeAll(async () => {
  server = await startEmbedded({ limits: { queryPointsMax: READINGS / 2 } });
  store = new EmbeddedStoreClient(storeTargetSchema.parse({ url: server.url, timeoutMs: 120_000, ...LOGIN }), {
    clock,
  });
  await store.write(
    Array.from({ length: READINGS }, (_, at) => point('cold', (at + 1) * 120_000, { temperature: at % 7 })),
  );
  for (const level of ['1m', '1h'])
    await store.query(`CREATE RETENTION POLICY "${level}" ON lattice DURATION INF REPLICATION 1`);
  await store.rollUp(() => ({ database: 'lattice', nowMs: Date.now(), isTimeDoubtful: false, isExpiringOnly: false }));
  await eventually(() =>
    store.query(`SELECT mean(temperature) FROM reading WHERE time >= ${toMs - 30 * DAY_MS}ms AND time < ${toMs}ms`),
  );
  await store.writeTo([point('expired', 25 * DAY_MS, { temperature_count: 10_000_000n })], { policy: '1h' });
});

afterAll(async () => {
  await store?.close();
  await server?.stop();
});

const TOKYO = { name: 'Asia/Tokyo', offsetMs: 9 * 3_600_000 };
const KOLKATA = { name: 'Asia/Kolkata', offsetMs: 5.5 * 3_600_000 };
const RELEASED = releasedDashboards('0.4.0').filter(({ uid }) => !uid?.includes('-vm-'));

it.each([
  [30, TOKYO, 'current', DASHBOARDS],
  [365, KOLKATA, 'current', DASHBOARDS],
  [30, TOKYO, 'released', RELEASED],
  [365, KOLKATA, 'released', RELEASED],
])('loads %i days in %j, in the %s dashboards', async (days, zone, _, dashboards) => {
  const lines = new Map<string | undefined, unknown[]>();
  for (const dashboard of dashboards) {
    const view = await DashboardView.open(
      dashboard,
      { url: server.url, ...LOGIN },
      { fromMs: toMs - days * DAY_MS, toMs },
      {},
      zone,
    );
    for (const panel of view.panels)
      lines.set(
        panel.title,
        (await view.load(panel)).flat().flatMap(({ values }) => values),
      );
  }
  expect(lines.get('Highest $metric per day')).toEqual(Array(21).fill(6));
  expect(lines.get('$metric range by device')).toEqual([0, expect.closeTo(3, 1), 6]);
});
