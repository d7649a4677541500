import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { entryOf } from '../../bin/launcher/entry.js';
import { CLIENT, startProvider } from '../dashboards/support/oidc-provider.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { run, type TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { call, cli, report } from './feature-scenario.ts';
import { archiveData, fixturePath } from './releases.ts';
import { HISTORY, HISTORY_START_MS, killUnderLoad, prepareNode, type RecordedSite, rows } from './serve-scenario.ts';

/*
 * A hub, and its site `shop` with users, logins, contacts, silences, prices, notes and settings. Recorded fixtures depend on these
 * values: add, but do not change.
 */

export interface Shop extends RecordedSite {
  /** Console sessions of `grower`. */
  cookies: { valid: string; ended: string };
  /** The path of an open invitation. */
  invitation: string;
}

/**
 * The fake time at which the fixture is recorded, a Friday. On a real clock, its sessions, silences and readings would expire. The date is
 * far ahead because Lattice distrusts a clock that shows a time before the year of its release.
 */
export const RECORDED_MS = Date.UTC(2054, 0, 2, 9);
export const START_MS = Date.UTC(2054, 0, 1);
export const READINGS = HISTORY.map(({ ts, temperature }) => ({ ts: ts - HISTORY_START_MS + START_MS, temperature }));
/** These ports are fixed because the fixture's configuration and CLI login store them. They are below the range of `freePort`. */
export const PORTS = { hub: 11_700, shop: 11_764, webhook: 11_828 };
export const PUBLIC_URL = 'https://farm.example/lattice';
/** XDG_CONFIG_HOME of a `lattice login`, inside the shop's archive. */
export const LAPTOP = 'laptop';

const DEVICES = ['freezer', 'greenhouse', 'weather-1', 'house', 'meter'];
const USERS = [
  'grower --role staff --location Greenhouse --device weather-*',
  'cook --device freezer',
  'keeper --role staff',
];
const SETTINGS = [
  `site set --time-zone Europe/Berlin --retention 90d --public-url ${PUBLIC_URL} --trusted-proxy 192.0.2.5 --yes`,
  'device set greenhouse --location Greenhouse',
  'device set freezer --label Tiefkühler',
  ...['owner', 'plumber'].map(
    (name) => `alert contact add ${name} --webhook http://127.0.0.1:${PORTS.webhook}/${name}`,
  ),
  `alert add hot --when 'temperature > 30' --severity warning --contact owner --repeat 1h --escalate 15m:plumber`,
  'site set --units us',
  'alert silence hot --device freezer --for 7d --reason repair',
  'alert silence hot --device greenhouse --between 09:30-11:00 --days sat --reason airing',
  'price set electricity 0.30 --currency EUR --from 2054-01-01 --rate 22:00-02:00=0.10',
  'price set house:energy 0.50 --currency EUR --from 2054-02-01',
  `note add freezer 'Tür offen' --at '2054-01-01 02:00'`,
];

export async function prepareAt(portBase: number, { env }: FakeClock, entry?: string): Promise<TestMesh> {
  return Object.assign(await prepareNode(entry), { portBase, env });
}

/** Posts a form to the console, and resolves with the cookie that it sets. */
export async function submit(node: TestMesh, path: string, form: Record<string, string>, cookie = ''): Promise<string> {
  const request = { method: 'POST', headers: { cookie }, body: new URLSearchParams(form), redirect: 'manual' } as const;
  const response = await fetch(new URL(path, node.endpoints.console), request);
  assert.equal(response.status, 303, await response.text());
  return response.headers.get('set-cookie')!.split(';')[0]!;
}

/**
 * Records the fixtures of a hub and its site `shop`, using the code in `checkout`. The hub is killed first, so that the shop's fixture
 * holds readings that it has not uploaded.
 */
export async function recordHub(checkout: string, release: string): Promise<void> {
  const clock = new FakeClock(RECORDED_MS - Date.now());
  const hub = await prepareAt(PORTS.hub, clock, entryOf(checkout));
  const shop = await prepareAt(PORTS.shop, clock, entryOf(checkout));
  const { env } = process;
  // Commands timestamp what they write, so they need the nodes' clock.
  process.env = { ...env, ...clock.env, XDG_CONFIG_HOME: join(shop.dataDir, LAPTOP) };
  try {
    shop.configure({ gateway: { uplink: { intervalMs: 500 } } });
    await Promise.all([hub.up(), shop.up()]);
    const site: RecordedSite = { passwords: {}, revoked: {}, outputs: {}, acknowledged: 0 };
    const add = async (node: TestMesh, line: string): Promise<void> => {
      const [login] = await cli<{ username: string; password: string }>(node, line);
      site.passwords[login!.username] = login!.password;
    };
    for (const name of DEVICES) await add(shop, `device add ${name}`);
    for (const line of USERS) await add(shop, `user add ${line}`);
    for (const line of ['device add office', 'user add shopkeeper --site shop', 'user add clerk --device *'])
      await add(hub, line);
    const [invited] = await cli<{ token: string }>(hub, 'hub invite shop --series-max 500');
    await cli(shop, `hub connect ${invited!.token}`);
    for (const line of ['hub invite sold', 'hub revoke sold']) await cli(hub, line);

    await report(hub, site, 'office', { temperature: 21 });
    await report(shop, site, 'freezer', ...READINGS);
    await report(shop, site, 'house', ...READINGS.map(({ ts }, index) => ({ ts, energy: 100 + index / 2 })));
    for (const device of ['greenhouse', 'weather-1']) await report(shop, site, device, { temperature: 20 });
    await patiently(async () =>
      assert.equal((await rows(hub, `SELECT * FROM reading WHERE site = 'shop'`)).length, 38),
    );
    for (const line of SETTINGS) await cli(shop, line);
    await addSignOn(shop);
    const logins = await addLogins(shop, site.passwords['grower']!);
    await patiently(async () => {
      for (const job of ['rollups', 'consumption']) await cli(shop, `jobs run ${job}`);
      assert.notDeepEqual(await rows(shop, 'SELECT * FROM "1h".lattice_consumption'), []);
      assert.match(JSON.stringify(await call(hub, 'GET', '/hub/sites/shop')), /Tiefkühler/);
    }, 180_000);

    process.kill(hub.pid, 'SIGKILL');
    await hub.interrupt();
    await killUnderLoad(shop, site);
    writeFileSync(join(shop.dataDir, 'recorded.json'), JSON.stringify({ ...site, ...logins } satisfies Shop, null, 2));
    archiveData(hub.dataDir, fixturePath(release, 'hub.tar.gz'));
    archiveData(shop.dataDir, fixturePath(release, 'shop.tar.gz'));
  } finally {
    process.env = env;
    await Promise.all([hub.destroy(), shop.destroy()]);
    clock.destroy();
  }
}

async function addSignOn(shop: TestMesh): Promise<void> {
  const { issuer, stop } = await startProvider(`${PUBLIC_URL}/login/sso/callback`, {});
  const client = { clientId: CLIENT.client_id, clientSecret: CLIENT.client_secret };
  await call(shop, 'POST', '/sso', { issuer, ...client, name: 'Farm ID', groupsClaim: 'teams' }).finally(stop);
  await cli(shop, 'sso allow growers --role staff --location Greenhouse');
}

async function addLogins(shop: TestMesh, password: string): Promise<Pick<Shop, 'cookies' | 'invitation'>> {
  const logIn = (): Promise<string> => submit(shop, '/login', { username: 'grower', password, stay: 'on' });
  const cookies = { valid: await logIn(), ended: await logIn() };
  await submit(shop, '/logout', {}, cookies.ended);
  const line = `login ${shop.endpoints.gateways[0]!.http} --name shop --username grower --password-stdin`;
  const { code, stderr } = await run(process.execPath, [shop.entry, ...line.split(' ')], password);
  assert.equal(code, 0, stderr);
  const guest = { username: 'guest', role: 'reader', scope: { devices: ['house'] } };
  return { cookies, invitation: (await call<{ path: string }>(shop, 'POST', '/invitations', guest)).path };
}
