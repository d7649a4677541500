import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { machineBoot, readMirrored, writeMirrored } from '../../core/base/files/index.ts';
import type { AlertsView } from '../../core/protocol/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { DashboardView } from '../dashboards/support/grafana-view.ts';
import { eventually } from '../support/eventually.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { lattice, type TestMesh } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';
import { firstOf } from '../support/tier.ts';
import { call, cli, report } from './feature-scenario.ts';
import {
  LAPTOP,
  PORTS,
  PUBLIC_URL,
  prepareAt,
  READINGS,
  RECORDED_MS,
  type Shop,
  START_MS,
  submit,
} from './hub-scenario.ts';
import { extractData, releasedDashboards, releases } from './releases.ts';
import { connectTo } from './scenario.ts';
import { HOUR_MS, recordedSite, rows } from './serve-scenario.ts';

/**
 * The fake time at which the fixture is opened: Saturday, 10:00 at the site, when both recorded alert silences apply. The cookies are then
 * over 12 hours old, so the console accepts them only if their stored sessions survived the upgrade.
 */
const OPENED_MS = RECORDED_MS + 24 * HOUR_MS;
const THERMOMETERS = ['freezer', 'greenhouse', 'weather-1'];
const GROWER = { username: 'grower', role: 'staff', scope: { locations: ['Greenhouse'], devices: ['weather-*'] } };
const GUEST = { username: 'guest', role: 'reader', scope: { locations: [], devices: ['house'] } };

for (const release of firstOf(releases('hub.tar.gz').toReversed()))
  describeWithPeers(`a hub and its site of ${release}`, ['faketime'], () => suite(release));

function suite(release: string): void {
  const site = recordedSite<Shop>(release, 'shop.tar.gz');
  const notified: { contact: string }[] = [];
  const webhook = createServer(async (request, response) => {
    notified.push({ contact: request.url!, ...((await json(request)) as object) });
    response.end();
  });
  let clock: FakeClock;
  let hub: TestMesh;
  let shop: TestMesh;

  beforeAll(async () => {
    clock = new FakeClock(OPENED_MS - Date.now());
    [hub, shop] = [await prepareAt(PORTS.hub, clock), await prepareAt(PORTS.shop, clock)];
    extractData(release, hub.dataDir, 'hub.tar.gz');
    extractData(release, shop.dataDir, 'shop.tar.gz');
    // Write this machine's boot id into the fixture. Otherwise the site would detect a reboot, and wait five minutes for a time server
    // before reporting its outage.
    const lastRun = join(shop.dataDir, 'gateway-1', 'last-run.json');
    const run = { ...JSON.parse(String(readMirrored(lastRun))), boot: await machineBoot() };
    await writeMirrored(lastRun, JSON.stringify(run), { isPlain: true });
    await once(webhook.listen(PORTS.webhook, '127.0.0.1'), 'listening');
    await hub.up();
  });
  afterAll(async () => {
    await Promise.all([hub.destroy(), shop.destroy()]);
    webhook.close().closeAllConnections();
    clock.destroy();
  });

  const get = <Body>(node: TestMesh, path: string) => eventually(() => call<Body>(node, 'GET', path));
  const loginOf = (username: string) => ({ username, password: site.passwords[username]! });
  const session = (cookie: string) => fetch(new URL('/api/session', shop.endpoints.console), { headers: { cookie } });
  const atHub = async (device: string, field: string) =>
    (await rows(hub, `SELECT ${field} FROM reading WHERE site = 'shop' AND device = '${device}'`)).map(
      ([, value]) => value,
    );

  /** The status of a GET from the gateway, or of a POST if there is a body. */
  async function statusFor(username: string, node: TestMesh, path: string, body?: object): Promise<number> {
    const authorization = basicAuthHeader(username, site.passwords[username]!);
    const headers = { authorization, 'content-type': 'application/json' };
    const post = body && { method: 'POST', body: JSON.stringify(body) };
    return (await fetch(node.endpoints.gateways[0]!.http + path, { headers, ...post })).status;
  }

  async function thermometersFor(username: string, { endpoints }: TestMesh): Promise<unknown[]> {
    const series = await queryStore(
      { ...endpoints, ...loginOf(username) },
      'SELECT temperature FROM reading GROUP BY device',
    );
    return series.map(({ tags }) => tags?.['device']);
  }

  // Checks the hub before its site starts. A running site would upload its data again, and so hide any loss of data at the hub.
  describe('the hub alone', () => {
    it('has its sites, with their readings, labels and quota', async () => {
      expect(await atHub('freezer', 'temperature')).toEqual(READINGS.map(({ temperature }) => temperature));
      expect(await atHub('meter', 'v')).toEqual([]);
      await expect
        .poll(() => get(hub, '/hub/sites'))
        .toMatchObject({ sites: [{ name: 'shop' }, { name: 'sold', health: 'revoked' }] });
      expect(await get(hub, '/hub/sites/shop')).toMatchObject({
        timeZone: 'Europe/Berlin',
        devices: expect.arrayContaining([expect.objectContaining({ device: 'freezer', label: 'Tiefkühler' })]),
      });
      expect(await cli(hub, 'hub quota shop --values-per-day-max 9000000')).toMatchObject([
        { quota: { seriesMax: 500 } },
      ]);
    });

    it('shows a site only to the users whose scope names it', async () => {
      await expect.poll(() => thermometersFor('shopkeeper', hub)).toEqual(THERMOMETERS);
      expect(await thermometersFor('clerk', hub)).toEqual(['office']);
      expect(await statusFor('shopkeeper', hub, '/hub/sites/shop')).toBe(200);
      expect(await statusFor('clerk', hub, '/hub/sites/shop')).toBe(404);
    });
  });

  describe('the site', () => {
    beforeAll(() => shop.up());

    it('sends its backlog and new readings to the hub, each once', async () => {
      await report(shop, site, 'meter', { v: site.acknowledged });
      await expect.poll(() => atHub('meter', 'v')).toEqual(Array.from({ length: site.acknowledged + 1 }, (_, v) => v));
      // The hub stores the readings before the site gets its response.
      await expect.poll(() => get(shop, '/hub/uplink')).toMatchObject({ state: 'connected', name: 'shop' });
    });

    it('has its settings, and those of single sign-on', async () => {
      expect(await get(shop, '/settings')).toMatchObject({
        settings: {
          timeZone: 'Europe/Berlin',
          units: 'us',
          retentionDays: 90,
          publicUrl: PUBLIC_URL,
          trustedProxies: ['192.0.2.5'],
        },
      });
      expect(await get(shop, '/sso')).toMatchObject({
        provider: { clientId: 'lattice', name: 'Farm ID', groupsClaim: 'teams' },
        groups: [{ group: 'growers', role: 'staff', scope: { locations: ['Greenhouse'], devices: [] } }],
      });
    });

    it('has its prices and its note', async () => {
      expect(await get(shop, '/prices')).toMatchObject({
        prices: [
          {
            quantity: 'electricity',
            from: '2054-01-01',
            amount: 0.3,
            per: 'kWh',
            rates: [{ from: '22:00', to: '02:00', amount: 0.1 }],
          },
          { device: 'house', metric: 'energy', from: '2054-02-01', amount: 0.5 },
        ],
      });
      // 3 kWh at the night rate of 0.10, which ends at 02:00 in Berlin, and 5.5 kWh at the base price of 0.30.
      expect(
        await cli(shop, 'data consumption --device house --cost --every 1w --from 2054-01-01 --to 2054-01-02'),
      ).toMatchObject([{ consumption: 8.5, cost: 1.95, currency: 'EUR' }]);
      expect(await get(shop, '/notes?device=freezer')).toMatchObject([
        { text: 'Tür offen', atMs: START_MS + HOUR_MS, by: 'operator' },
      ]);
    });

    it.each([
      { username: 'grower', sees: ['greenhouse', 'weather-1'], annotates: ['greenhouse', 'weather-1'] },
      { username: 'cook', sees: ['freezer'], annotates: [] },
      { username: 'keeper', sees: THERMOMETERS, annotates: THERMOMETERS },
    ])('gives $username the same permissions', async ({ username, sees, annotates }) => {
      await expect.poll(() => thermometersFor(username, shop)).toEqual(sees);
      for (const device of THERMOMETERS) {
        const read = await statusFor(username, shop, `/devices/home/${device}`);
        const noted = await statusFor(username, shop, '/notes', { device, text: 'Checked' });
        expect([read < 300, noted < 300], device).toEqual([sees.includes(device), annotates.includes(device)]);
      }
      expect(await statusFor(username, shop, '/users', { username: 'boss', role: 'operator' })).toBe(403);
    });

    it('delivers only the devices in a scope over MQTT', async () => {
      const { client, messages } = await connectTo(shop, loginOf('grower'));
      onTestFinished(() => client.endAsync());
      await client.subscribeAsync('mesh/v1/home/+/state', { qos: 1 });
      for (const device of THERMOMETERS) await report(shop, site, device, { temperature: 1 });
      await expect.poll(() => messages.map(({ topic }) => topic.split('/')[3])).toEqual(['greenhouse', 'weather-1']);
    });

    it('accepts the open session and the invitation, but not the ended session', async () => {
      const csrfToken = expect.any(String);
      await expect.poll(async () => (await session(site.cookies.valid)).json()).toEqual({ ...GROWER, csrfToken });
      expect((await session(site.cookies.ended)).status).toBe(401);
      const invited = await submit(shop, site.invitation, { password: 'chosen by the guest' });
      expect(await (await session(invited)).json()).toEqual({ ...GUEST, csrfToken });
    });

    it('runs commands in the saved context, as its user', async () => {
      vi.stubEnv('XDG_CONFIG_HOME', join(shop.dataDir, LAPTOP));
      onTestFinished(() => void vi.unstubAllEnvs());
      const { stdout, stderr } = await lattice('note', 'add', 'greenhouse', 'Watered', '--json');
      expect(stderr).toBe('');
      expect(JSON.parse(stdout)).toMatchObject({ text: 'Watered', by: 'grower' });
    });

    it('notifies its contacts of the outage, and of alerts that are not silenced', async () => {
      const { rules, contacts } = await get<AlertsView>(shop, '/alerts');
      expect(contacts).toMatchObject(['owner', 'plumber'].map((name) => ({ name, rules: ['hot'] })));
      expect(rules).toMatchObject([
        {
          repeatMs: HOUR_MS,
          escalations: [{ afterMs: HOUR_MS / 4, contact: 'plumber' }],
          silences: [
            { device: 'freezer', reason: 'repair', untilMs: rules[0]!.silences[0]!.sinceMs! + 7 * 24 * HOUR_MS },
          ],
          recurringSilences: [{ device: 'greenhouse', reason: 'airing', between: '09:30-11:00', days: ['sat'] }],
        },
      ]);
      // The site starts a day after its fixture was recorded. It reports that day as an outage, long enough to notify the escalation
      // contact too.
      await expect
        .poll(() => notified.toSorted((a, b) => a.contact.localeCompare(b.contact)))
        .toMatchObject(['/owner', '/plumber'].map((contact) => ({ contact, device: 'site', isPast: true })));
      for (const device of THERMOMETERS) await report(shop, site, device, { temperature: 35 });
      const silenced = async () =>
        Object.fromEntries((await get<AlertsView>(shop, '/alerts')).active.map((one) => [one.device, one.isSilenced]));
      await expect.poll(silenced).toEqual({ freezer: true, greenhouse: true, 'weather-1': false });
      await expect
        .poll(() => notified.slice(2))
        .toMatchObject([{ contact: '/owner', devices: ['weather-1'], state: 'firing', severity: 'warning' }]);
    });

    it("shows its history in the release's dashboards", async () => {
      const { store, username, password } = shop.endpoints;
      const range = { fromMs: START_MS, toMs: START_MS + 12 * HOUR_MS };
      const drawn = async (name: string, title: string) => {
        const dashboard = releasedDashboards(release).find(({ uid }) => uid === `lattice-${name}`)!;
        const view = await DashboardView.open(dashboard, { url: store.url, username, password }, range, {
          device: 'freezer',
        });
        return (await view.drawn(title)).flatMap(({ values }) => values);
      };
      await expect.poll(() => drawn('device', 'Minimum')).toEqual([-40]);
      expect(await drawn('device', 'Maximum')).toEqual([-23]);
      expect(await drawn('device', 'Readings')).toEqual([18]);
      expect(await drawn('daily', 'Energy per day')).toEqual([8.5]);
    });
  });
}
