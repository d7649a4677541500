import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { AlertNotification, AlertsView } from '../../../core/protocol/alerts/alert-rules.ts';
import { type ShardsView, shardOf } from '../../../core/protocol/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { eventually } from '../../support/eventually.ts';
import { run, TestMesh } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { press, tabTo } from '../support/keyboard.ts';
import { choose, openPage, openTab } from '../support/menus.ts';
import { auditPage } from '../support/page-audit.ts';
import { type ConsoleSession, consoleUrlOf, logIn } from '../support/session.ts';

const POLL = { timeout: 60_000, interval: 200 };

describeWithPeers('a site that is run from the browser', ['chromium', 'mosquitto_pub'], () => {
  let mesh: TestMesh;
  let browser: Browser;
  let page: Page;
  let api: ConsoleSession;
  /** The arguments of the mosquitto_pub command that the page shows, without the message. */
  let login: string[];
  const pageErrors: string[] = [];
  const notifications: AlertNotification[] = [];
  const webhook = createServer(async (request, response) => {
    notifications.push((await json(request)) as AlertNotification);
    response.end();
  });

  const named = (role: 'button' | 'link' | 'textbox', name: string): Locator =>
    page.getByRole(role, { name, exact: true });
  const publish = async (message: string, args = login) => (await run('mosquitto_pub', [...args, '-m', message])).code;
  const audit = (name: string): Promise<void> => auditPage(page, name);

  async function type(label: string, text: string): Promise<void> {
    await tabTo(named('textbox', label));
    await page.keyboard.press('Control+A');
    await page.keyboard.insertText(text);
  }

  async function shownLogin(): Promise<string[]> {
    return (await page.locator('pre', { hasText: 'mosquitto_pub' }).innerText()).split(' ').slice(1, -2);
  }

  beforeAll(async () => {
    await once(webhook.listen(0, '127.0.0.1'), 'listening');
    mesh = await TestMesh.start('--no-demo', '--brokers', '1', '--gateways', '3');
    api = await logIn(mesh);
    await eventually(
      async () => expect((await api.send('GET', '/api/gateway/device-labels')).status).toBe(200),
      60_000,
    );
    browser = await launchBrowser();
    page = await browser.context.newPage();
    page.on('pageerror', (error) => pageErrors.push(String(error)));
  });

  afterAll(async () => {
    await browser?.close();
    await mesh?.destroy();
    webhook.close();
  });

  it('adds a device by keyboard, and charts what mosquitto_pub sends as it', async () => {
    await page.goto(`${consoleUrlOf(mesh)}/devices`);
    await page.getByLabel('Username').fill(mesh.endpoints.username);
    await page.getByLabel('Password').fill(mesh.endpoints.password);
    await page.keyboard.press('Enter');
    await press(named('link', 'Add a device'));
    await press(named('button', 'Other'));
    await type('Name', 'freezer');
    await page.keyboard.press('Enter');
    login = await shownLogin();
    expect(await publish('{}', login.with(login.indexOf('-P') + 1, 'wrong'))).not.toBe(0);
    await page.locator('#rejections tbody', { hasText: 'Login at' }).waitFor();
    expect(await publish('{"temperature":-20.5,"humidity":61}')).toBe(0);
    await page.getByText('The first reading has arrived').waitFor();
    await audit('device added');
    await press(named('link', 'Open freezer'));
    await page.locator('.chart[data-metric=temperature]', { hasText: '-20.5 °C' }).locator('canvas').waitFor();
    const history = async () => (await api.send('GET', '/api/history?device=freezer&metric=temperature')).body.points;
    await expect.poll(history, POLL).toEqual([[expect.any(Number), -20.5]]);
  });

  it('labels the device, edits its shadow and shows how its topic is decoded', async () => {
    await choose(page, 'Actions', 'Label and location', press);
    await type('Label', '<b>Freezer</b> 2');
    await type('Location', 'Cellar');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: '<b>Freezer</b> 2' }).waitFor();
    // A device that only publishes readings has no use for a shadow or a call.
    for (const [tab, loaded] of [
      ['Diagnostics', '#rejections'],
      ['Settings', '#metrics tbody'],
    ] as const) {
      await openTab(page, tab, press);
      await page.locator(loaded).waitFor();
      expect(await page.locator('#shadow, #call').count()).toBe(0);
    }
    const availability = [...login.map((word) => word.replace(/\/state$/, '/availability')), '-r'];
    expect(await publish('offline', availability)).toBe(0);
    const entry = `/api/gateway/devices/${mesh.endpoints.site}/freezer`;
    await expect.poll(async () => (await api.send('GET', entry)).body.availability, POLL).toBe('offline');
    await page.reload();
    await press(named('button', 'Edit shadow'));
    await type('Desired state', '{"target": -18}');
    await type('Make the same change on devices with', 'name=freez*');
    await page.getByText('Matches 1 now: freezer').waitFor();
    await press(named('button', 'Save'));
    await page.locator('#shadow tr', { hasText: 'target-18Not applied yet' }).waitFor();
    await audit('device settings');
    await openTab(page, 'Diagnostics', press);
    await type('Method', 'ping');
    await press(named('button', 'Call'));
    await page.locator('#call [role=alert][title^=DEVICE_OFFLINE]').waitFor();
    expect(await publish('online', availability)).toBe(0);
    await audit('device');

    await openPage(page, 'System', press);
    await press(named('link', 'Topics'));
    const stored = page.locator('#topic-tree button:not([aria-expanded])', { hasText: /state\s*Stored/ });
    await expect.poll(async () => [await publish('{"temperature":-20}'), await stored.count()], POLL).toEqual([0, 1]);
    await press(stored);
    await page.locator('#topic-message', { hasText: 'temperature-20 °C' }).waitFor();
    await audit('topic');
    expect(await page.locator('#topic-tree').innerText()).not.toMatch(/health|broker-1/);
    await press(named('button', "Show Lattice's own topics"));
    await page.locator('#topic-tree', { hasText: 'broker-1' }).waitFor();
  });

  it('fires and recovers once, though the owning gateway is killed while the alert is pending', async () => {
    await press(named('link', 'Alerts'));
    await page.getByRole('button', { name: 'New rule' }).first().click();
    await page.getByText('Advanced').click();
    await type('Name', 'warm');
    await type('Condition', 'temperature > -15');
    await type('Duration', '10s');
    await type('Webhook URL', `http://127.0.0.1:${(webhook.address() as AddressInfo).port}/hook`);
    await page.keyboard.press('Enter');
    await page.getByRole('dialog').waitFor({ state: 'detached' });

    const { shards }: ShardsView = (await api.send('GET', '/api/gateway/shards')).body;
    const owner = shards.find(({ shard }) => shard === shardOf(mesh.endpoints.site, 'freezer'))?.owner;
    const alerts = async () =>
      ((await api.send('GET', '/api/gateway/alerts')).body as AlertsView).active?.map(({ state }) => state);
    await expect
      .poll(async () => [await publish('{"temperature":-5}'), await alerts()], POLL)
      .toEqual([0, ['pending']]);
    process.kill(loadEndpoints(mesh.dataDir).gateways.find(({ id }) => id === owner)?.pid as number, 'SIGKILL');
    expect(notifications).toEqual([]);

    const states = (): string[] => notifications.map(({ state }) => state);
    await expect.poll(states, POLL).toEqual(['firing']);
    expect(await publish('{"temperature":-20}')).toBe(0);
    await expect.poll(states, POLL).toEqual(['firing', 'resolved']);
    await page.locator('table[aria-label="Alert history"]', { hasText: /resolved/i }).waitFor();
    const queued = async () => ((await api.send('GET', '/api/gateway/alerts')).body as AlertsView).deliveries?.queued;
    await expect.poll(queued, POLL).toBe(0);
    expect(states()).toEqual(['firing', 'resolved']);
  });

  it('rotates the password and removes the device', async () => {
    await press(named('link', 'Devices'));
    await press(named('link', '<b>Freezer</b> 2'));
    await choose(page, 'Actions', 'Rotate password', press);
    await press(named('button', 'Rotate'));
    const rotated = await shownLogin();
    expect(await publish('{"temperature":-20}')).not.toBe(0);
    expect(await publish('{"temperature":-20}', rotated)).toBe(0);
    await press(named('button', 'Done'));
    await choose(page, 'Actions', 'Remove', press);
    await press(named('button', 'Remove device'));
    await page.getByText('No devices yet.').waitFor();
    expect(pageErrors).toEqual([]);
  });
});
