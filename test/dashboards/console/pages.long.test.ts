import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { parse } from 'csv-parse/sync';
import mqtt, { type MqttClient } from 'mqtt';
import type { Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { AlertsView } from '../../../core/protocol/alerts/alert-rules.ts';
import { meshTopic, type TopicKind } from '../../../core/protocol/index.ts';
import type { ListedClient } from '../../../core/protocol/mqtt/clients.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { lattice } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { sweep } from '../../support/tier.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { hasFocus, press, tabTo } from '../support/keyboard.ts';
import { choose, openPage, openTab } from '../support/menus.ts';
import { auditPage } from '../support/page-audit.ts';
import { loginLinkOf } from '../support/session.ts';

const EXPLORE = '/explore?device=freezer&metric=temperature&range=15m';
const NAME = '=HYPERLINK("x") <b>Freezer</b>';
const LONG_WORD = 'x'.repeat(120);

/** Each page, and something that appears on it only once its data has loaded. */
const PAGES = [
  ['/', 'article >> text=Alert: warm'],
  ['/cluster/overview', '#attention >> text=Temperature is -12.5 °C'],
  ['/devices', 'tbody >> text=°C'],
  ['/devices/freezer', 'canvas'],
  ['/devices/freezer/settings', '#metrics tbody tr'],
  [EXPLORE, 'canvas'],
  ['/topics', 'main >> text=/\\bmesh\\b/'],
  ['/connect', 'main:has(#grafana) #clients tbody tr'],
  ['/alerts', 'table[aria-label="Alert history"]'],
  ['/cluster', '.shard-map'],
  ['/cluster/jobs', 'tbody >> text=Summarizing readings'],
  ['/cluster/dead-letters', '.payload'],
  ['/cluster/audit-log', 'tbody tr'],
] as const;

describeWithPeers('the pages of the console, on a real site', ['chromium'], () => {
  let mesh: TestNode;
  let client: MqttClient;
  let browser: Browser;
  let page: Page;
  let feeding: ReturnType<typeof setInterval>;
  const pageErrors: string[] = [];
  const notifications: unknown[] = [];
  const webhook = createServer(async (request, response) => {
    notifications.push(await json(request));
    response.end();
  });

  const visit = (path: string) => page.goto(new URL(path, mesh.endpoints.console).href);
  /** Changes the page as the back button does, which is much cheaper than loading the console again. */
  const route = (path: string) =>
    page.evaluate((to) => {
      history.pushState(null, '', to);
      dispatchEvent(new PopStateEvent('popstate'));
    }, path);
  const show = sweep<(path: string) => Promise<unknown>>(route, visit);
  const button = (name: string): Locator => page.getByRole('button', { name, exact: true });
  const publish = (device: string, kind: TopicKind, payload: string) =>
    client.publishAsync(meshTopic(mesh.endpoints.site, device, kind), payload, { qos: 1 });

  async function type(label: string, text: string): Promise<void> {
    await tabTo(page.getByRole('textbox', { name: label, exact: true }));
    await page.keyboard.insertText(text);
  }

  /** Edits the responses to matching requests until the test ends, for states that one healthy node does not reach. */
  async function amend<Body>(url: RegExp, edit: (body: Body) => object): Promise<void> {
    onTestFinished(() => page.unrouteAll({ behavior: 'ignoreErrors' }));
    await page.route(url, async (each) => each.fulfill({ json: edit(await (await each.fetch()).json()) }));
  }

  const audit = (name: string): Promise<void> => auditPage(page, name, 'window', true);

  beforeAll(async () => {
    await once(webhook.listen(0, '127.0.0.1'), 'listening');
    mesh = await TestNode.start();
    const { username, password } = mesh.endpoints;
    client = await mqtt.connectAsync({ host: mesh.broker(0).host, port: mesh.broker(0).port, username, password });
    browser = await launchBrowser();
    page = await browser.context.newPage();
    page.on('pageerror', (error) => pageErrors.push(String(error)));
    page.on(
      'console',
      (message) => message.text().includes('Content Security Policy') && pageErrors.push(message.text()),
    );
    await page.goto(loginLinkOf(mesh));
  });

  afterAll(async () => {
    clearInterval(feeding);
    await browser?.close();
    await client?.endAsync(true);
    await mesh?.destroy();
    webhook.close();
  });

  it('leads from an empty site to adding a device', async () => {
    await button('Dismiss').click();
    await page.locator('#setup').waitFor({ state: 'detached' });
    await press(page.getByRole('link', { name: 'Add your first device' }));
    await page.getByRole('heading', { name: /^Add (a )?device/ }).waitFor();
  });

  it('lists the first devices as they report', async () => {
    await visit('/');
    await publish('freezer', 'meta', JSON.stringify({ name: NAME, area: LONG_WORD }));
    feeding = setInterval(() => void publish('freezer', 'state', '{"temperature":-12.5}'), 500);
    await publish('sloppy', 'state', `<img src=x> ${LONG_WORD}`);
    await page.locator('article', { hasText: NAME }).getByText('-12.5').first().waitFor();
    expect(await page.getByText('No devices yet').count()).toBe(0);
    await visit('/#account');
    await page.getByText('sloppy: 1 rejected').waitFor();
    expect(page.url()).toMatch(/\/cluster\/overview#account$/);
  });

  it('navigates by keyboard, with a title, the focus on the heading, and a back button', async () => {
    for (const name of ['Devices', 'Home', 'Explore', 'Alerts', 'System']) {
      await openPage(page, name, (target) => press(target, { isWholeWay: true }));
      await expect.poll(() => page.title()).toBe(`${name} · home · Lattice`);
      const heading = page.getByRole('heading', { level: 1, name });
      await heading.waitFor();
      expect(await hasFocus(heading)).toBe(true);
      expect(await page.locator('header nav [aria-current=page]').first().textContent()).toBe(name);
    }
    await page.goBack();
    await expect.poll(() => page.title()).toBe('Alerts · home · Lattice');
  });

  it('creates and tests a rule by keyboard, and shows it firing', async () => {
    await press(button('New rule'));
    const sensor = page.getByLabel('When', { exact: true });
    expect(await sensor.inputValue()).toBe('freezer');
    await sensor.selectOption('Any sensor');
    await press(page.getByText('Advanced'));
    await type('Name', 'warm');
    await type('Condition', 'temperature >');
    await type('Duration', '0');
    await type('Webhook URL', `http://127.0.0.1:${(webhook.address() as AddressInfo).port}/secret`);
    await page.keyboard.press('Enter');
    await page.getByRole('dialog').getByRole('alert').waitFor();
    await audit('new-rule');
    await type('Condition', 'temperature > -15');
    await page.keyboard.press('Enter');
    await page.getByRole('cell', { name: '1 firing' }).waitFor();
    expect(await hasFocus(button('New rule'))).toBe(true);
    expect(await page.textContent('#state')).toContain('1 alert firing');
    expect(await page.textContent('main')).not.toContain('secret');

    await eventually(() => expect(notifications).toHaveLength(1));
    await press(button('Test warm'));
    await page.getByRole('dialog').getByText('Delivered').first().waitFor();
    expect(notifications).toHaveLength(2);
    await page.keyboard.press('Escape');
    await expect.poll(() => hasFocus(button('Test warm'))).toBe(true);
  });

  it('edits the rule with pickers, and keeps its destination', async () => {
    await press(button('Edit warm'));
    await press(page.getByText('Advanced'));
    await page.getByLabel('Reading', { exact: true }).selectOption('any temperature');
    await page.getByLabel('Is', { exact: true }).selectOption('>=');
    await page.getByLabel('Add a device').selectOption('freezer');
    await type('Until', 'any temperature < -18');
    await audit('edit-rule');
    await press(button('Save rule'));
    await page
      .locator('table[aria-label="Rules"] tr', { hasText: /is at or above -15 °C until .* below -18 °C.*1 firing/ })
      .filter({ hasText: NAME })
      .waitFor();
    // The alarm continues without a message, so only a test shows that the destination is kept.
    await press(button('Test warm'));
    await page.getByRole('dialog').getByText('Delivered').first().waitFor();
    expect(notifications.slice(2)).toMatchObject([{ when: 'any temperature >= -15' }]);
    await page.keyboard.press('Escape');
  });

  it.each(PAGES)('has no serious accessibility fault and no overflow on %s', async (path, loaded) => {
    await show(path);
    await page.locator(loaded).first().waitFor();
    await audit(path);
    expect(await page.locator('main img, main b b').count()).toBe(0);
  });

  it("keeps a device's diagnostics and rare actions off its first screen, and reaches them by keyboard", async () => {
    await publish('freezer', 'state', '{"temperature":-12.5,"uptime":60}');
    await show('/devices/freezer/diagnostics?range=6h');
    await expect
      .poll(() => page.locator('.chart').evaluateAll((all) => all.map((one) => one.dataset['metric'])))
      .toEqual(['uptime']);
    await openTab(page, 'Readings', press);
    await page.locator('#problems', { hasText: 'Temperature is -12.5 °C' }).waitFor();
    await expect.poll(() => page.locator('.chart h3').allTextContents()).toEqual(['Temperature']);
    expect(page.url()).toMatch(/\/devices\/freezer\?range=6h$/);
    expect(await page.locator('main .quiet:visible').count()).toBeLessThanOrEqual(6);

    const menu = button('Actions');
    await choose(page, 'Actions', 'Put away', press);
    await page.getByRole('dialog').waitFor();
    await page.keyboard.press('Escape');
    await expect.poll(() => hasFocus(menu)).toBe(true);
    for (const keys of [['Tab', 'Escape'], ['Shift+Tab']]) {
      await press(menu);
      await button('Remove').waitFor();
      if (keys[1]) await auditPage(page, 'device menu');
      for (const key of keys) await page.keyboard.press(key);
      await button('Remove').waitFor({ state: 'hidden' });
      expect(await hasFocus(menu)).toBe(keys[1] === 'Escape');
    }
  });

  it('marks a value that the last reading lacked', async () => {
    await publish('freezer', 'state', '{"temperature":-12.5,"uptime":60}');
    await show('/devices/freezer/diagnostics');
    const values = () => page.locator('#history .values').innerText();
    await expect.poll(values).toMatch(/60\ss \(from an earlier reading\)$/);
    await openTab(page, 'Readings');
    await expect.poll(values).toMatch(/^Temperature\s+-12\.5\s°C$/);
  });

  it("says so if a device's alerts cannot be loaded", async () => {
    // The page requests a device's own alerts only if the shared list is incomplete.
    await amend<AlertsView>(/gateway\/alerts\?/, (view) => ({ ...view, active: [] }));
    await page.route(/alerts\/active/, (each) => each.abort());
    await visit('/devices/freezer');
    await page.locator('main').getByRole('alert').waitFor();
    expect(await page.locator('#problems').count()).toBe(0);
  });

  it("links to a shadow's conflict from a device's first screen", async () => {
    await amend(/freezer\/shadow$/, () => ({ state: {}, version: 1, conflicts: { target: { written: [] } } }));
    await visit('/devices/freezer?range=6h');
    await page.locator('#problems').getByRole('link', { name: 'Conflicting values were set for target.' }).click();
    await page.locator('#shadow tr', { hasText: /target.*Conflict/ }).waitFor();
    expect(page.url()).toMatch(/\/settings\?range=6h$/);
  });

  it("lists Lattice's own clients only on request", async () => {
    await show('/connect');
    const own = page.locator('#clients tbody tr', { hasText: '(Lattice)' });
    await page
      .locator('#clients')
      .getByText(/besides \d+ of Lattice's own/)
      .waitFor();
    expect(await own.count()).toBe(0);
    await button("Show Lattice's own clients").click();
    await own.first().waitFor();
  });

  it("always lists one of Lattice's own clients that drops messages", async () => {
    await amend<{ clients: ListedClient[] }>(/gateway\/clients/, (list) => {
      const slow = list.clients.find(({ kind }) => kind === 'internal');
      return { ...list, clients: list.clients.map((each) => (each === slow ? { ...each, dropped: 77 } : each)) };
    });
    await visit('/connect');
    const own = page.locator('#clients tbody tr', { hasText: '(Lattice)' });
    await expect.poll(() => own.allTextContents()).toEqual([expect.stringMatching(/77$/)]);
  });

  it("downloads CSV in which a device's name is text and a negative value a number", async () => {
    await visit(EXPLORE);
    await page.locator('.legend').getByText(NAME).waitFor();
    const [download] = await Promise.all([page.waitForEvent('download'), press(button('Download CSV'))]);
    const text = readFileSync(await download.path(), 'utf8');
    expect(parse(text, { bom: true, columns: true })[0]).toMatchObject({
      device: 'freezer',
      name: `'${NAME}`,
      unit: '°C',
    });
    expect(text).toContain(',temperature,-12.5,');
    await page.evaluate("void Object.defineProperty(navigator, 'language', { value: 'de-DE', configurable: true })");
    const [german] = await Promise.all([page.waitForEvent('download'), press(button('Download CSV'))]);
    await page.evaluate('delete navigator.language');
    expect(readFileSync(await german.path(), 'utf8')).toContain(';temperature;-12,5;');
  });

  it("shows a counter's consumption on its device's page", async () => {
    for (const [hoursAgo, energy] of [
      [72, 81_212],
      [60, 0],
      [24, 81_260],
      [0, 81_284],
    ] as const)
      await publish('meter', 'state', JSON.stringify({ ts: Date.now() - hoursAgo * 3_600_000, energy }));
    const bars = page.locator('[data-metric=energy] .plot-frame', { has: page.locator('.legend') });
    const days = async (): Promise<string> => {
      await visit('/devices/meter');
      return bars.innerText({ timeout: 5_000 });
    };
    await eventually(async () => expect(await days()).toMatch(/Yesterday 2[345](\.\d+)? kWh.*total 72 kWh.*outage/s));
    await audit('consumption');
  });

  it('shows six devices on a phone, marks a stale one, and switches a plug from its tile', async () => {
    for (const [index, area] of ['Barn', 'Barn', 'Barn', 'Cellar', 'Cellar', 'Dairy'].entries()) {
      await publish(`probe-${index}`, 'meta', JSON.stringify({ name: `Probe ${index}`, area }));
      await publish(`probe-${index}`, 'state', '{"battery":90,"humidity":50,"temperature":4.5}');
    }
    await publish('probe-5', 'availability', 'offline');
    await client.subscribeAsync('cmnd/plug/#');
    client.on('message', (_, payload) => client.publish('stat/plug/POWER', payload));
    await client.publishAsync('tele/plug/STATE', '{"Heap":20,"POWER":"ON"}');
    await page.setViewportSize({ width: 390, height: 844 });
    for (const [path, item, loaded] of [
      ['/devices', 'tbody tr', 'tr[data-key=probe-5]'],
      ['/', 'article', '[data-key=probe-5][data-stale=true] >> text=24 h'],
    ] as const) {
      await visit(path);
      await page.locator(loaded).waitFor();
      const bottoms = await page
        .locator(item)
        .evaluateAll((all) => all.map((one) => one.getBoundingClientRect().bottom));
      expect(bottoms[5], path).toBeLessThanOrEqual(844);
    }
    await page.setViewportSize({ width: 1280, height: 800 });
    expect(await page.locator('.places h2').allTextContents()).toEqual([
      'Barn',
      'Cellar',
      'Dairy',
      LONG_WORD,
      'No location',
    ]);
    const probe = page.locator('article[data-key=probe-5]');
    expect(await probe.textContent()).toMatch(/^Probe 5Temperature 4\.5 °C.*Offline/);
    expect(await probe.getByText('Battery').count()).toBe(0);
    await press(button('More of Probe 5'));
    await probe.getByText('Battery').waitFor();

    await page.getByRole('searchbox').fill('plug');
    await probe.waitFor({ state: 'detached' });
    await press(page.getByRole('switch', { name: 'plug', checked: true }));
    await page.getByRole('dialog').getByText('It stays off until someone turns it on.').waitFor();
    await press(button('Turn off'));
    await page.getByRole('switch', { name: 'plug', checked: false }).waitFor();
  });

  it("does not mark a relay's state as older than the plug's measurements", async () => {
    await client.publishAsync('tele/plug/SENSOR', '{"ENERGY":{"Power":7}}', { qos: 1 });
    await show('/devices/plug');
    await expect.poll(() => page.locator('#history .values').innerText()).toMatch(/^Relay\s+off\s+Power\s+7/);
  });

  it("shows rejections beside a device's readings only while it is not online", async () => {
    await show('/devices/probe-5');
    await page.locator('#history .values', { hasText: '4.5' }).waitFor();
    await page.locator('#rejections').waitFor();
    await publish('probe-5', 'availability', 'online');
    await publish('probe-5', 'state', '{"temperature":4.5}');
    await page.locator('#rejections').waitFor({ state: 'detached' });
  });

  it("adds an automation, and explains a refusal with the form's labels", async () => {
    await publish('boiler', 'state', '{"temperature":40}');
    await client.publishAsync('stat/element/POWER', 'OFF', { qos: 1 });
    await visit('/devices');
    for (const device of ['boiler', 'element']) await page.locator('tbody').getByText(device).first().waitFor();
    await show('/automations');
    await press(button('New automation'));
    await press(button('Custom'));
    await page.getByText('Advanced').click();
    await page.getByLabel('Name', { exact: true }).fill('heat');
    await type('Output by name', 'element');
    await type('Condition', 'temperature < 55');
    await type('Stay on until', 'temperature > 60');
    await type('Except for these readings', 'temperature=1s');
    await press(button('Create automation'));
    await page.getByText('Name the sensor with “Sensors”.', { exact: true }).waitFor();
    await audit('new-automation');
    await page.getByLabel('Sensors').fill('boiler');
    await press(button('Create automation'));
    await page.locator('tr', { hasText: /off above 60 °C.*no fresh reading of Temperature at boiler/ }).waitFor();
    await press(button('Remove heat'));
    await press(button('Remove'));
    await page.getByText('No automations yet.').waitFor();
  });

  it("proposes the plug's own timer where it works, and leaves a saved choice alone", async () => {
    for (const [plug, Version] of [['heater', '14.1.0'], ['dated', '12.5.0'], ['unsure']]) {
      if (Version) await client.publishAsync(`tele/${plug}/INFO1`, JSON.stringify({ Info1: { Version } }), { qos: 1 });
      await client.publishAsync(`stat/${plug}/POWER`, 'OFF', { qos: 1 });
    }
    await visit('/devices');
    for (const plug of ['heater', 'dated', 'unsure']) await page.locator('tbody').getByText(plug).first().waitFor();
    await show('/automations');
    const choose = (label: string) => page.getByLabel('Turn on', { exact: true }).selectOption({ label });
    const timer = (checked: boolean) => page.getByRole('checkbox', { name: 'turns itself off within 5 min', checked });
    for (const name of ['New automation', 'Schedule']) await press(button(name));
    await page.getByLabel('At', { exact: true }).fill('06:00');
    await page.getByLabel('For', { exact: true }).fill('10 min');
    await choose('unsure');
    await timer(false).waitFor();
    await page.getByText('This needs Tasmota 13.4 or later.').waitFor();
    const [dated] = await Promise.all([page.waitForResponse(/dated\/switch/), choose('dated')]);
    expect((await dated.json())[0]).not.toHaveProperty('timer');
    await choose('heater');
    await timer(true).waitFor();
    await audit('plug-timer');
    await press(button('Create automation'));
    await page.getByText('off after 5').and(page.locator('td, td *')).waitFor();
    await press(button('Edit heater'));
    await timer(true).click();
    await press(button('Save'));
    await page.getByText('no timer').waitFor();
    await press(button('Edit heater'));
    await timer(false).waitFor();
    for (const name of ['Cancel', 'Remove heater', 'Remove']) await press(button(name));
    await page.getByText('No automations yet.').waitFor();
  });

  it("adds a contact, an escalation and a recurring silence, and acknowledges on the alert's page [full]", async () => {
    await show('/alerts');
    await press(button('New contact'));
    await type('Name', 'owner');
    await press(button('Other'));
    await type('Webhook URL', `http://127.0.0.1:${(webhook.address() as AddressInfo).port}/secret`);
    await press(button('Send a test'));
    await press(button('It arrived'));
    await button('Change owner').waitFor();
    await button('Edit warm').click();
    await page.getByText('Advanced').click();
    await page.getByLabel('Severity').selectOption('warning');
    await page.getByLabel('Remind every').fill('30m');
    await page.getByLabel('If nobody acknowledges').selectOption('owner');
    await page.getByLabel('After', { exact: true }).fill('15 minutes');
    await button('Save rule').click();
    await page.getByText(/owner after 15 ?m.*again every 30 ?m/).waitFor();
    await button('Silence warm').click();
    await page.getByRole('dialog').getByRole('combobox').selectOption('recurring');
    await type('Between', '06:00-06:30');
    await type('Devices', 'chest');
    await page.keyboard.press('Enter');
    await page.getByText('Silenced for chest 06:00-06:30 every day').waitFor();
    await show('/alerts/warm');
    await press(button('Acknowledge warm on freezer'));
    await type('Comment', '<b>On my way</b>');
    await audit('alert');
    await page.keyboard.press('Enter');
    await page.getByText(/^Acknowledged by .*: <b>On my way<\/b>/).waitFor();
    await button('End 06:00-06:30 of warm').click();
    await page.getByText('Silenced for chest').waitFor({ state: 'detached' });
  });

  it('previews a codec on the last messages, with the line of its error, and edits it again', async () => {
    const { username, password } = await mesh.json('device add tank --publish tank/#');
    const tank = await mqtt.connectAsync({ ...mesh.broker(0), username, password });
    for (const low of [7, 8]) await tank.publishAsync('tank/frame', Buffer.from([1, low]), { qos: 1 });
    await tank.endAsync();
    await visit('/topics');
    await button('Codec tank/frame').click();
    const dialog = page.getByRole('dialog');
    for (const level of ['263', '264']) await dialog.getByText(level).waitFor();
    await dialog.getByLabel('JavaScript').fill('function decodeUplink() {\n  throw new Error("too short");\n}');
    await dialog
      .getByText(/Rejected.*too short.*2/)
      .first()
      .waitFor();
    await audit('codec');
    const codec = 'function Decoder(bytes) {\n  return { depth: 1000 + bytes[1] };\n}';
    const buffer = Buffer.from(`\ufeff${codec.replaceAll('\n', '\r\n')}`, 'utf16le');
    await dialog.getByLabel('Load a file').setInputFiles({ name: 'tank.js', mimeType: 'text/javascript', buffer });
    await dialog.getByText('1008').waitFor();
    await button('Save').click();
    await page.getByRole('cell', { name: /tank\.js/ }).waitFor();
    await button('Edit tank/frame').click();
    expect(await dialog.getByLabel('JavaScript').inputValue()).toBe(codec);
    await button('Cancel').click();
  });

  it('shows a reader no control that changes anything', async () => {
    const added = await lattice('user', 'add', 'rita', '--role', 'reader', '--json', '--data', mesh.dataDir);
    const cookies = await browser.context.cookies();
    // Logging out would end the session, which the next test needs. An open page would reload at its next request, and abort the visit.
    await page.goto('about:blank');
    await browser.context.clearCookies();
    await visit('/');
    await page.fill('#username', 'rita');
    await page.fill('#password', JSON.parse(added.stdout).password);
    await page.keyboard.press('Enter');
    await page.locator('#state').waitFor();
    for (const [path, loaded] of PAGES.filter(([path]) => /^\/(alerts|cluster)/.test(path))) {
      await show(path);
      await page.locator('button[title="rita (reader)"]').waitFor();
      await page.locator(loaded).first().waitFor();
      expect(await page.locator('main button').allTextContents(), path).toEqual([]);
    }
    await show('/');
    await page.locator('button[title="rita (reader)"]').waitFor();
    await page.locator('article[data-key=plug]').waitFor();
    expect(await page.getByRole('switch').count()).toBe(0);
    await browser.context.addCookies(cookies);
  });

  it('silences and removes the rule, handles a dead letter and sets a weight, all in the audit log', async () => {
    await visit('/alerts');
    await press(button('Silence warm'));
    await type('Reason', 'defrosting');
    await page.keyboard.press('Enter');
    await page.getByText(/Silenced until .*: defrosting/).waitFor();
    await press(button('Unsilence warm'));
    await button('Unsilence warm').waitFor({ state: 'detached' });
    await press(button('Remove warm'));
    await press(button('Remove rule'));
    await page.getByText('No rules yet').waitFor();

    await show('/');
    await page.locator('#attention', { hasText: 'Rejected readings need review' }).waitFor();
    await show('/cluster/dead-letters');
    await press(button('Replay'));
    await page.getByText('0 stored. 1 rejected again').waitFor();
    await press(button('Discard all'));
    await press(page.getByRole('dialog').getByRole('button', { name: 'Discard' }));
    await page.getByText('No dead letters.').waitFor();

    await show('/cluster');
    await press(button('Set weight of gateway-1'));
    await page.getByLabel('Weight', { exact: true }).fill('2');
    await page.keyboard.press('Enter');
    await page.locator('td[data-label=Weight]', { hasText: '2' }).waitFor();

    await press(page.getByRole('link', { name: 'Audit log' }));
    // List only this user's audit entries, because the leader adds its own, such as for the new shard map.
    const operations = page.locator('tr:has(td[data-label=By]:text("login link")) td[data-label=Operation]');
    await eventually(async () =>
      expect((await operations.allTextContents()).slice(0, 4)).toEqual([
        ...['fleet.shards.weight', 'dead-letter.discard', 'dead-letter.replay', 'alert.remove'],
      ]),
    );
    expect(pageErrors).toEqual([]);
  });

  it("marks an older number whose name resembles an output's", async () => {
    await publish('freezer', 'state', '{"state_of_charge":80}');
    await publish('freezer', 'state', '{"temperature":-18}');
    await show('/devices/freezer');
    await expect
      .poll(() => page.locator('#history .values').innerText())
      .toMatch(/80[^(]{0,4}\(from an earlier reading\)/);
  });
});
