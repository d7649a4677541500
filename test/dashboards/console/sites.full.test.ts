import { readFileSync } from 'node:fs';
import mqtt from 'mqtt';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { LINK_HEADER } from '../../../dashboards/console/model/boards.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { choose, openPage } from '../support/menus.ts';
import { auditPage } from '../support/page-audit.ts';
import { type ConsoleSession, consoleUrlOf, logIn } from '../support/session.ts';

const LABEL = '<img src=x> Dairy';
const SERIES = 'device=cold-room&metric=temperature';
/** Texts that would reveal the hub's own device, which has the same name as the shop's device. */
const HUB_TRACES = /Potatoes|-17\.5|Frost|Defrosted/;

describeWithPeers('the consoles of a hub and its site', ['chromium'], () => {
  let hub: TestNode;
  let shop: TestNode;
  let browser: Browser;
  let page: Page;
  let board: string;
  const owners = new Map<TestNode, ConsoleSession>();
  const faults: string[] = [];

  const click = (name: string) => page.getByRole('button', { name, exact: true }).last().click();
  const follow = (name: string) => page.getByRole('link', { name, exact: true }).click();
  const text = (selector = 'main') => page.locator(selector).innerText();
  const shows = (pattern: RegExp | string, selector?: string) => expect.poll(() => text(selector)).toMatch(pattern);
  const get = async (path: string, mesh = hub) => (await owners.get(mesh)!.send('GET', `/api${path}`)).body;

  async function open(mesh: TestNode, path: string, session = owners.get(mesh)!): Promise<void> {
    const [name = '', value = ''] = session.cookie.split('=');
    await page.goto('about:blank');
    await browser.context.addCookies([{ name, value, url: consoleUrlOf(mesh) }]);
    await page.goto(consoleUrlOf(mesh) + path);
  }

  async function submit(name: string): Promise<void> {
    await page.getByRole('dialog').getByRole('button', { name, exact: true }).click();
    await expect.poll(() => page.getByRole('dialog').allInnerTexts()).toEqual([]);
  }

  async function change(mesh: TestNode, path: string, body: object) {
    const response = await owners.get(mesh)!.send('POST', `/api/gateway${path}`, body);
    expect(response, JSON.stringify(response.body)).toMatchObject({ status: 200 });
    return response.body;
  }

  async function publish(mesh: TestNode, reading: object): Promise<void> {
    const [{ username, password }, { host, port }] = [mesh.endpoints, mesh.broker(0)];
    const client = await mqtt.connectAsync({ host, port, username, password });
    await client.publishAsync('mesh/v1/home/cold-room/state', JSON.stringify(reading), { qos: 1 });
    await client.endAsync();
    await eventually(async () => expect(await get('/gateway/devices', mesh)).toHaveLength(1));
  }

  async function serve(mesh: TestNode): Promise<void> {
    mesh.configure({ gateway: { uplink: { intervalMs: 1_000 } } });
    await mesh.up();
    owners.set(mesh, await logIn(mesh, { username: 'operator', password: mesh.endpoints.password }));
  }

  beforeAll(async () => {
    [hub, shop] = [await TestNode.prepare(), await TestNode.prepare()];
    [browser] = await Promise.all([launchBrowser(), serve(hub), serve(shop)]);
    page = await browser.context.newPage();
    page.on('pageerror', (error) => faults.push(error.message));
    await publish(shop, { temperature: 7.25, stock: 3, energy: 100.25, ts: Date.now() - 7_200_000 });
    await change(shop, '/devices/home/cold-room/label', { label: LABEL, location: 'Back room' });
    await change(shop, '/devices/home/cold-room/metrics', { metric: 'stock', label: 'Milk', unit: 'crates' });
    await change(shop, '/alerts/rules', { name: 'warm', label: '<b>Warm</b>', when: 'temperature > 8' });
  });

  afterAll(async () => {
    await browser?.close();
    await Promise.all([hub?.destroy(), shop?.destroy()]);
  });

  it('asks nothing about sites until one is invited, and connects it by the token', async () => {
    await open(hub, '/');
    await shows('Add your first device');
    expect(await text('body')).not.toContain('Site');
    expect(
      await page.evaluate(() =>
        performance
          .getEntries()
          .map(({ name }) => name)
          .join(),
      ),
    ).not.toContain('/hub');
    await openPage(page, 'Settings');
    await follow('Invite other sites');
    await click('Invite a site');
    await page.getByLabel('Name').fill('shop');
    await click('Invite');
    const token = await text('dialog pre');
    await auditPage(page, 'sites token');
    await submit('Done');
    await follow('Home');
    await follow('See all sites');
    await shows(/shop\s+Invited/);

    await open(shop, '/settings');
    await click('Connect to a hub');
    await page.getByRole('textbox', { name: 'Token' }).fill(token.slice(0, 30));
    await click('Connect');
    await shows(/token/, 'dialog [role=alert]');
    await page.getByRole('textbox', { name: 'Token' }).fill(`${token}\n`);
    await submit('Connect');
    await shows('Connected', '#hub');
    await publish(shop, { temperature: 9.5, stock: 12, energy: 102.75 });
    await click('Send earlier history');
    await submit('Send');
    await auditPage(page, 'sites uplink', 'page');
  });

  it("keeps the site's device apart from the hub's of the same name", async () => {
    await change(hub, '/alerts/rules', { name: 'Frost', when: 'temperature < 0' });
    await publish(hub, { temperature: -17.5 });
    await change(hub, '/devices/home/cold-room/label', { label: 'Potatoes' });
    await change(hub, '/notes', { device: 'cold-room', text: 'Defrosted' });
    await change(hub, '/hub/invitations', { name: 'barn' });
    board = (await change(hub, '/boards', { name: 'Cold', item: { kind: 'tile', device: 'cold-room' } })).id;
    const maxima = async (site: string) =>
      (await get(`/history?${SERIES}&sinceMs=86400000${site}`)).stats.map(([, max]: number[]) => max);
    await expect.poll(() => maxima('&site=shop')).toEqual([7.25, 9.5]);
    for (const own of ['', '&site=home']) await expect.poll(() => maxima(own)).toEqual([-17.5]);

    await open(hub, '/sites');
    await shows(/shop\s+Alert.*Dairy.*barn\s+Invited/s);
    await auditPage(page, 'sites');
    await page.getByLabel('Search sites').fill('sh');
    await expect.poll(() => text()).not.toContain('barn');
    await follow('shop');
    await shows(/9\.5.*24 h: 7\.\d+ to 9\.5.*<b>Warm<\/b>/s, '.device-tile');
    expect(await text()).not.toMatch(HUB_TRACES);
    await auditPage(page, 'sites home');
    await click(`More of ${LABEL}`);
    const boards = Promise.withResolvers<void>();
    await page.route(/gateway\/boards/, (route) => boards.promise.then(() => route.continue()));
    await click('Pin cold-room at shop');
    expect(await page.locator('dialog [type=submit]').isDisabled()).toBe(true);
    boards.resolve();
    await submit('Pin');

    await follow(LABEL);
    await shows(/Milk\s+12.crates/);
    await shows(/2\.5.kWh/, '.chart[data-metric=energy]');
    await choose(page, 'Actions for Temperature', 'Pin chart of cold-room temperature at shop');
    await submit('Pin');
    expect(await text()).not.toMatch(HUB_TRACES);
    // The text content includes the items of closed menus.
    expect(await page.textContent('main')).not.toMatch(/Delete|Rename|Edit|Remove|Settings|note|prices/);
    await auditPage(page, 'sites device', 'page');
    await choose(page, 'Options', 'Monthly record');
    await page.getByLabel('Month', { exact: true }).selectOption({ index: 0 });
    await click('Open record');
    await page.waitForURL(/record/);
    await shows(LABEL, 'body');
    await follow('Back');
    await choose(page, 'Options', 'Open in Explore');
    const [download] = await Promise.all([page.waitForEvent('download'), click('Download CSV')]);
    expect(readFileSync(await download.path(), 'utf8')).toMatch(/9\.5.*Dairy/);
    await page.getByLabel('Site', { exact: true }).selectOption('');
    await shows(/Potatoes.*Defrosted/s);
    expect(await text()).not.toContain('Dairy');
  });

  it('shows both on a board, whose link reads only the pinned site', async () => {
    await follow('Boards');
    await shows(/home · Potatoes.*Frost/s, '.board > li:nth-child(1)');
    await shows(/shop · <img.*24 h: 7.*Warm/s, '.board > li:nth-child(2)');
    await shows(/shop · .*7\.[23]/s, '.board > li:nth-child(3)');
    await auditPage(page, 'sites board');
    const headers = { [LINK_HEADER]: (await change(hub, `/boards/${board}/links`, { name: 'Wall' })).secret };
    const status = async (site: string) =>
      (await fetch(`${consoleUrlOf(hub)}/api/history?${SERIES}${site}`, { headers })).status;
    await expect.poll(() => Promise.all(['&site=shop', '', '&site=barn'].map(status))).toEqual([200, 403, 403]);
  });

  it('adds a rule for silent sites', async () => {
    await follow('Alerts');
    await click('New rule');
    await page.getByText('Advanced').click();
    await page.getByLabel('Name', { exact: true }).fill('Lost');
    await page.getByLabel('Notify when').selectOption('site silent');
    await page.getByLabel('Sites', { exact: true }).fill('shop');
    await submit('Create rule');
    await shows('A site goes silent');
  });

  it("limits users to a site, or to the hub's device", async () => {
    await openPage(page, 'Settings');
    await click('Add user');
    await page.getByLabel('Username').fill('clerk');
    await page.getByLabel('Role').selectOption('staff');
    await page.getByLabel('Sees').selectOption('some');
    await page.getByLabel('Sites', { exact: true }).fill('shop');
    await page.keyboard.press('Enter');
    const password = await text('dialog pre');
    const added = await change(hub, '/users', {
      username: 'farmer',
      role: 'reader',
      scope: { devices: ['cold-room'] },
    });
    let [clerk, farmer]: ConsoleSession[] = [];
    await expect
      .poll(async () => (farmer = await logIn(hub, { username: 'farmer', password: added.password })))
      .toBeDefined();
    await expect.poll(async () => (clerk = await logIn(hub, { username: 'clerk', password }))).toBeDefined();
    await expect.poll(async () => (await farmer!.send('GET', '/api/devices')).body.matched).toBe(1);
    for (const route of ['devices', 'tiles', 'boards', 'history', 'history/alerts'])
      for (const site of ['', '&site=home', '&site=shop', '&site=shop&site=home']) {
        const path = `/api/${route}?${SERIES}&ids=cold-room&id=${board}${site}`;
        expect(JSON.stringify(await clerk!.send('GET', path)), path).not.toMatch(HUB_TRACES);
        expect(JSON.stringify(await farmer!.send('GET', path)), path).not.toMatch(/Dairy|\b9\.5\b/);
      }
    await open(hub, '/', clerk);
    await shows(LABEL, '.device-tile');
    expect(await page.locator('.site-bar option').allInnerTexts()).toEqual(['shop']);
  });

  it("reports an unknown site, shows a revoked one's values as stale, and disconnects", async () => {
    await open(hub, '/?site=typo');
    await shows('no site named typo');
    await follow('All sites');
    await click('Revoke shop');
    await submit('Revoke');
    await follow('shop');
    await shows('These values are not current');
    await page.locator('.device-tile[data-stale=true]').waitFor();
    await auditPage(page, 'sites stale');
    await publish(shop, { temperature: 4 });
    await open(shop, '/settings');
    await shows(/Revoked.*\d\s+[1-9]\s+[1-9]/s, '#hub');
    await click('Disconnect');
    await submit('Disconnect');
    await shows('Connect to a hub', '#hub');
    expect(faults).toEqual([]);
  });
});
