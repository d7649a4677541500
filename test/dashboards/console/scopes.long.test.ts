import mqtt, { type MqttClient } from 'mqtt';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { admitsScope, basicAuthHeader } from '../../../core/auth/index.ts';
import { GATEWAY_OPERATIONS } from '../../docs/reference/gateway-routes.ts';
import { APIS } from '../../docs/reference/routes.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { Laptop } from '../../support/laptop.ts';
import { lattice } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { SITE_WIDE } from '../../support/site-wide-routes.ts';
import { TasmotaPlug } from '../../support/tasmota-plug.ts';
import { firstOf } from '../../support/tier.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { openPage, openTab } from '../support/menus.ts';
import { auditPage } from '../support/page-audit.ts';
import { type ConsoleSession, consoleUrlOf, logIn } from '../support/session.ts';

const GROWER = { username: 'grower', password: 'grower-password' };
/** The hidden device's name, location and value, and the name of the visible device's metric that copies that value. */
const TRACES = /freezer|Cold.room|-77\.125|borrowed/i;

describeWithPeers('staff who are limited to a location', ['chromium'], () => {
  let mesh: TestNode;
  let browser: Browser;
  let page: Page;
  let client: MqttClient;
  let plug: TasmotaPlug;
  let owner: ConsoleSession;
  let grower: ConsoleSession;
  let board: string;

  const user = (args: string) => lattice('user', ...args.split(' '), '--data', mesh.dataDir);
  const publish = (device: string, temperature: number) =>
    client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify({ temperature }), { qos: 1 });
  const exported = async (as: ConsoleSession) => (await as.send('POST', '/api/gateway/data/export', {})).body;
  const tiles = () => page.locator('.device-tile h3').allInnerTexts();

  async function change(path: string, body: object) {
    const response = await owner.send('POST', `/api/gateway${path}`, body);
    expect(response, JSON.stringify(response.body)).toMatchObject({ status: 200 });
    return response.body;
  }

  /**
   * Sends a request as GROWER. Returns the response's status, and its headers and body as text. Reads only the first event of an event
   * stream.
   */
  async function ask(method: string, url: string, body?: object): Promise<{ status: number; text: string }> {
    const headers = {
      authorization: basicAuthHeader(GROWER.username, GROWER.password),
      cookie: grower.cookie,
      'x-csrf-token': grower.csrfToken,
      ...(body && { 'content-type': 'application/json' }),
    };
    const response = await fetch(url, { method, headers, body: JSON.stringify(body), redirect: 'manual' });
    let text = [...response.headers].join('\n');
    for await (const chunk of response.body ?? []) {
      text += Buffer.from(chunk);
      if (/^event: mesh\n.*\n\n/m.test(text)) break;
    }
    return { status: response.status, text };
  }

  beforeAll(async () => {
    mesh = await TestNode.prepare();
    [, browser] = await Promise.all([mesh.up(), launchBrowser()]);
    owner = await logIn(mesh);
    const [{ username, password }, { host, port }] = [mesh.endpoints, mesh.broker(0)];
    client = await mqtt.connectAsync({ host, port, username, password });
    plug = await TasmotaPlug.attach(client, 'fan');
  });

  afterAll(async () => {
    await client?.endAsync();
    await browser?.close();
    await mesh?.destroy();
  });

  it('adds such a user to a site with formulas, rules and boards that span locations', async () => {
    await Promise.all([publish('bench', 21.5), publish('freezer', -77.125)]);
    await expect.poll(async () => (await owner.send('GET', '/api/gateway/devices')).body).toHaveLength(3);
    for (const device of ['bench', 'fan']) await change(`/devices/home/${device}/label`, { location: 'Greenhouse' });
    await change('/devices/home/freezer/label', { location: 'Cold room' });
    await change('/devices/home/bench/metrics/add', { metric: 'borrowed', formula: 'temperature@freezer' });
    await change('/devices/home/bench/metrics', { metric: 'borrowed', offset: 1 });
    await change('/devices/home/bench/metrics/add', { metric: 'twice', formula: 'temperature * 2' });
    await change('/alerts/rules', { name: 'cold', when: 'temperature < 30' });
    await change('/alerts/rules', { name: 'gap', when: 'temperature > temperature@freezer', device: 'bench' });
    await change('/alerts/rules', { name: 'copy', when: 'borrowed < 0', device: 'bench' });
    await change('/automations', { name: 'air', when: 'humidity > 80', devices: ['freezer'], switch: 'fan' });
    await change('/boards', { name: 'Cold room', item: { kind: 'tile', device: 'freezer' } });
    board = (await change('/boards', { name: 'All', item: { kind: 'tile', device: 'freezer' } })).id;
    await change(`/boards/${board}/pin`, { item: { kind: 'tile', device: 'bench' } });
    await change(`/boards/${board}/pin`, { item: { kind: 'chart', device: 'bench', metric: 'borrowed' } });
    await change(`/boards/${board}/links`, { name: 'Cold room wall' });
    await Promise.all([publish('freezer', -77.125), publish('bench', 21.5)]);
    await client.publishAsync('mesh/v1/home/freezer/state', '{broken', { qos: 1 });
    const added = await user(
      `add grower --role staff --location greenhouse --device freezr --password ${GROWER.password}`,
    );
    expect(added.stdout).toContain('(staff, devices in greenhouse or named freezr)');
    await expect.poll(() => exported(owner)).toContain('"borrowed~raw",-77.125');
    await expect.poll(async () => (await owner.send('GET', '/api/gateway/alerts/history')).body).toHaveLength(4);
    await expect.poll(async () => (grower = await logIn(mesh, GROWER))).toBeDefined();
    await expect.poll(async () => (await grower.send('GET', '/api/devices')).body.matched).toBe(2);
  });

  // The user's scope includes the name `freezr`, which no device has. Asking for it must not reveal the hidden device `freezer` in a "did
  // you mean" suggestion.
  it.each(firstOf(['bench', 'fan', 'freezr', undefined]))(
    'finds no trace on any operation, asking for %s',
    async (device) => {
      const given: Record<string, string | undefined> = { site: 'home', device, name: 'cold', metric: 'temperature' };
      for (const op of GATEWAY_OPERATIONS) {
        const keys = Object.keys(Object(op.query).shape ?? {}).filter((key) => given[key]);
        const path = `${op.path.replace(/:(\w+)/g, (_, key) => given[key] ?? 'x')}?${keys.map((key) => `${key}=${given[key]}`).join('&')}`;
        const body = op.method === 'POST' ? { device: device && [device] } : undefined;
        const isAllowed = op.access === 'public' || (admitsScope(op.scope) && (op.staff || op.access === 'reader'));
        for (const base of [mesh.endpoints.gateways[0]!.http, `${consoleUrlOf(mesh)}/api/gateway`]) {
          const { status, text } = await ask(op.method, base + path, body);
          expect.soft(text, op.name).not.toMatch(TRACES);
          // Sites upload to a hub through this route. This node is not a hub, so 503 (try again later) is a valid response.
          if (op.name === 'POST /uplink' && status === 503) continue;
          expect.soft(isAllowed ? status < 500 : status === 403, `${op.name}: ${status}`).toBe(true);
        }
      }
    },
  );

  it.each([
    'bench&metric=temperature',
    'bench&metric=borrowed',
    'bench&metric=borrowed~raw',
    'freezer&metric=temperature',
  ])('finds no trace on any console route, asking for %s', async (series) => {
    for (const name of Object.keys(APIS.console.routes).filter((each) => /^GET \/api\/(?!demo\/)[^*{]+$/.test(each))) {
      const query = `?ids=bench,freezer&id=${board}&days=true&device=${series}`;
      const { status, text } = await ask('GET', consoleUrlOf(mesh) + name.slice(4) + query);
      const isRefused = SITE_WIDE.console.includes(name) || (name.includes('/history') && TRACES.test(series));
      expect.soft(status, name).toBe(isRefused ? 403 : 200);
      expect.soft(text, name).not.toMatch(TRACES);
    }
  });

  it('cannot tell a hidden device from one that does not exist', async () => {
    const requests: [path: string, body?: object][] = [
      ['/devices/home/NAME'],
      ['/devices/home/NAME/name'],
      ['/devices/home/NAME/switch', { state: 'on' }],
      ['/devices?only=home/NAME'],
      ['/device-metrics?device=NAME'],
      ['/data/export', { device: ['NAME'] }],
      ['/data/report?device=NAME'],
      ['/alerts/history?device=NAME'],
      ['/alerts/metric?device=NAME&metric=temperature'],
    ];
    for (const request of requests) {
      const about = async (name: string): Promise<string> => {
        const [path, body] = JSON.parse(JSON.stringify(request).replace('NAME', name));
        return JSON.stringify(await grower.send(body ? 'POST' : 'GET', `/api/gateway${path}`, body)).replace(name, '');
      };
      expect(await about('freezer')).toBe(await about('nowhere'));
    }
    const polled = async (name: string) => {
      const { device, isDeviceHidden } = (await grower.send('GET', `/api/mesh?device=${name}`)).body;
      return device?.id ?? isDeviceHidden;
    };
    expect(await Promise.all(['bench', 'freezer', 'nowhere'].map(polled))).toEqual(['bench', true, true]);
  });

  it('switches, and opens every page in the navigation without a refusal', async () => {
    page = await browser.context.newPage();
    await page.goto(`${consoleUrlOf(mesh)}/login`);
    const faults: string[] = [];
    page.on('pageerror', (error) => faults.push(error.message));
    page.on('response', (response) => response.status() >= 400 && faults.push(response.url()));
    await page.getByLabel('Username').fill(GROWER.username);
    await page.getByLabel('Password', { exact: true }).fill(GROWER.password);
    await page.keyboard.press('Enter');
    await page.getByRole('switch').click();
    await page.getByRole('button', { name: 'Turn on' }).click();
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    expect(plug.toggles).toEqual(['ON']);
    await auditPage(page, 'staff home');
    await page.getByRole('link', { name: 'bench', exact: true }).click();
    await page.locator('.chart[data-metric=twice] canvas').waitFor();
    for (const tab of ['Settings', 'Diagnostics'] as const) await openTab(page, tab);
    const links = page.getByRole('navigation', { name: 'Pages' }).locator('a');
    const names = [...new Set(await links.allTextContents())];
    expect(names).toEqual(['Home', 'Boards', 'Devices', 'Alerts', 'Explore', 'Energy', 'Connect', 'Account']);
    for (const name of names.reverse()) {
      await openPage(page, name);
      const hasText = name === 'Energy' ? 'No meter has a role yet.' : /bench|grower/;
      await page.locator('main', { hasText }).waitFor();
    }
    expect(faults).toEqual([]);
  });

  it('switches and exports from the command line, and is not told that the site is down', async () => {
    const laptop = new Laptop({ inProcess: true });
    onTestFinished(() => laptop.destroy());
    const env = { LATTICE_PASSWORD: GROWER.password };
    await laptop.run(`login ${mesh.endpoints.gateways[0]!.http} --username grower`, { env });
    expect(await laptop.run('device switch fan off')).toMatchObject({ code: 0 });
    expect(plug.toggles.at(-1)).toBe('OFF');
    expect((await lattice('audit', 'list', '--data', mesh.dataDir)).stdout).toMatch(/device\.switch.*grower.*off/);
    expect((await laptop.run('device switch freezer on')).stderr).toContain('None of your devices');
    const { stdout } = await laptop.run('data export');
    expect(stdout).toContain('bench');
    expect(stdout).not.toMatch(TRACES);
    expect(await laptop.run('status')).toMatchObject({ stdout: '', stderr: expect.stringContaining('OUT_OF_SCOPE') });
  });

  it('follows a move and a rename on the open page', async () => {
    await change('/devices/home/freezer/label', { location: 'Greenhouse' });
    await expect.poll(async () => (await tiles()).sort()).toEqual(['bench', 'fan', 'freezer']);
    await page.getByText('Borrowed', { exact: true }).waitFor();
    await change('/devices/home/freezer/label', { location: 'Cold room' });
    await expect.poll(tiles).toEqual(['bench', 'fan']);
    await page.getByText('Borrowed', { exact: true }).waitFor({ state: 'detached' });
    await change('/devices/home/freezer/rename', { to: 'freezr' });
    await expect.poll(tiles).toHaveLength(3);
    await expect.poll(() => exported(grower)).toContain('borrowed');
  });

  it('applies a new role and scope to the open page', async () => {
    const { stderr } = await user('set grower --role reader --location Grenhouse --device bench*');
    expect(stderr).toMatch(/No device has the location Grenhouse.*Greenhouse/);
    await expect.poll(tiles).toEqual(['bench']);
    expect((await grower.send('POST', '/api/gateway/devices/home/bench/switch', { state: 'on' })).status).toBe(403);
    expect((await user('list')).stdout).toContain('reader, devices in Grenhouse or named bench*');
  });

  it('keeps the stored results of a removed formula hidden, also after a rename', async () => {
    await change('/devices/home/bench/metrics/remove', { metric: 'borrowed' });
    await change('/devices/home/bench/rename', { to: 'bench2' });
    await expect.poll(() => exported(owner)).toContain('"bench2","borrowed"');
    const rows = await exported(grower);
    expect(rows).toContain('"bench2","twice",43');
    expect(rows).not.toMatch(TRACES);
  });
});
