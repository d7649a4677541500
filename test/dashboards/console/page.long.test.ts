import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type BrokerHealth, meshTopic } from '../../../core/protocol/index.ts';
import { clockStatus, meshClocks, unsynchronised } from '../../support/clocks.ts';
import { LOSSY_DELIVERY } from '../../support/delivery-status.ts';
import { eventually } from '../../support/eventually.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import {
  ACCESS_TOKEN,
  fleetOf,
  historyOf,
  OPERATOR,
  publishReading,
  serveDevices,
  startTestConsole,
  type TestConsole,
} from '../support/fleet.ts';
import { type Influxd, startInfluxd } from '../support/influxd.ts';
import { openPage } from '../support/menus.ts';
import { brokerHealth, SITE, startBroker, startGateway, type TestBroker, type TestGateway } from '../support/mesh.ts';
import { saveScreenshot } from '../support/page-audit.ts';

const DEVICES = 26;

describeWithPeers('the console in Chromium', ['chromium', 'influxd'], () => {
  const fleet = fleetOf(DEVICES);
  let influxd: Influxd;
  let brokers: [TestBroker, TestBroker];
  let gateways: TestGateway[];
  let mesh: TestConsole;
  let browser: Browser;
  let page: Page;
  let feeding: ReturnType<typeof setInterval>;
  let liveBroker: TestBroker;
  let secondBroker: Partial<BrokerHealth> = {};
  const consoleErrors: string[] = [];
  const requestedHosts = new Set<string>();

  const open = (name: string): Promise<void> => page.getByRole('navigation').getByRole('link', { name }).click();
  const openOverview = (): Promise<void> => page.locator('#state a').click();
  const serve = (route: string, respond: () => unknown): void => {
    for (const gateway of gateways) gateway.routes[route] = respond;
  };
  const firstValues = () => page.locator('tbody tr').first().locator('.values');

  beforeAll(async () => {
    influxd = await startInfluxd();
    // These brokers are not linked, and the console subscribes at the first that accepts it.
    const first = await startBroker('broker-1');
    brokers = [first, await startBroker('broker-2', 0, first.subscribed)];
    gateways = await Promise.all(
      ['gateway-1', 'gateway-2', 'gateway-3'].map((id, index) =>
        startGateway(id, { sent: 42_800 + index, stored: 42_790 + index, buffered: 10 }),
      ),
    );
    const deliveries = { queued: 0, delivered: 0, retried: 0, failed: 0, dropped: 0 };
    serve('GET /alerts', () => ({ rules: [], active: [], deliveries }));
    serve('GET /alerts/metric', () => ({ thresholds: [], firings: [] }));
    serve('GET /notes', () => []);
    serve('GET /device-sites', () => []);
    serve('GET /enrolments', () => []);
    serve('GET /unknown-units', () => []);
    serve('GET /shards', () => ({ members: [], weights: {}, shards: [] }));
    serve('GET /dead-letters', () => ({ total: 0, letters: [] }));
    for (const gateway of gateways) serveDevices(gateway, fleet);
    const nowMs = Date.now();
    await influxd.write(fleet.slice(0, 4).flatMap((device) => historyOf(device, nowMs - 900_000, nowMs, 5_000)));
    mesh = await startTestConsole({ brokers, gateways, storeUrl: influxd.url });
    liveBroker = brokers[0];
    let seq = 0;
    feeding = setInterval(() => {
      seq++;
      for (const device of fleet) void publishReading(liveBroker, device, seq);
      for (const gateway of gateways) {
        gateway.account.sent += 9;
        gateway.account.stored += 9;
      }
      if (seq % 2 === 1) {
        void liveBroker.publish(
          meshTopic(SITE, 'broker-1', 'health'),
          brokerHealth('broker-1', ['broker-2'], { publishedTotal: 120_000 + seq * 26 }),
        );
        void liveBroker.publish(
          meshTopic(SITE, 'broker-2', 'health'),
          brokerHealth('broker-2', ['broker-1'], {
            publishedTotal: 80_000 + seq * 14,
            connections: 9,
            ...secondBroker,
          }),
        );
      }
    }, 500);

    browser = await launchBrowser();
    page = browser.context.pages()[0] ?? (await browser.context.newPage());
    page.on('console', (message) => {
      if (message.type() === 'error') consoleErrors.push(`${message.text()} ${message.location().url}`);
    });
    page.on('pageerror', (error) => consoleErrors.push(String(error)));
    page.on('request', (request) => requestedHosts.add(new URL(request.url()).host));
  });

  afterAll(async () => {
    clearInterval(feeding);
    await browser?.close();
    await mesh?.stop();
    await Promise.all([...(brokers ?? []).map((broker) => broker.kill()), ...(gateways ?? []).map((gw) => gw.stop())]);
    await influxd?.stop();
  });

  it('shows a login page to anonymous users, logs the operator in by name, and says if logging out failed', async () => {
    await page.goto(mesh.url);
    await page.fill('#username', OPERATOR.username);
    await page.fill('#password', 'wrong');
    await page.click('button[type=submit]');
    await page.getByRole('alert').filter({ hasText: 'Incorrect username or password' }).waitFor();
    await page.fill('#username', OPERATOR.username);
    await page.fill('#password', OPERATOR.password);
    await page.click('button[type=submit]');
    await page.getByRole('heading', { name: 'Home' }).waitFor();
    await page.route('**/*', (route) => route.abort());
    await page.click('text=Log out');
    await page.getByRole('dialog', { name: 'You are still logged in' }).waitFor();
    await page.unroute('**/*');
    await page.getByRole('button', { name: 'Try again' }).click();
    await page.locator('#username').waitFor();
    expect((await page.request.get(`${mesh.url}/api/session`)).status()).toBe(401);
    // Chromium logs the 401 responses and the failed requests above to its console.
    expect(consoleErrors.every((text) => /401|ERR_FAILED/.test(text))).toBe(true);
    consoleErrors.length = 0;
  });

  it('logs in by the link and shows devices as they publish', async () => {
    await page.goto(`${mesh.url}/?token=${ACCESS_TOKEN}`);
    expect(new URL(page.url()).search).toBe('');
    await open('Devices');
    await page
      .locator('tbody tr')
      .nth(DEVICES - 1)
      .waitFor();
    await firstValues().getByText('°C').waitFor();
    const before = await firstValues().textContent();
    await eventually(async () => expect(await firstValues().textContent()).not.toBe(before));
    await openOverview();
    await eventually(async () => expect(await page.textContent('#state')).toContain('Everything is running'));
    await eventually(async () =>
      expect(await page.textContent('.verdict')).toContain('Every reading is accounted for'),
    );
    expect(await page.locator('.node[data-state=up]').count()).toBe(7);
    await eventually(async () => expect(await page.textContent('.edge-label')).toContain('ms'));
  });

  it('shows each term of the accounting, an unknown loss, and rejections as text', async () => {
    for (const gateway of gateways) gateway.delivery = LOSSY_DELIVERY;
    try {
      await eventually(async () =>
        expect(await page.textContent('.sum')).toBe(
          '65 received=10 stored+1 queued+2 duplicates+49 rejected+3 dropped·more unknown',
        ),
      );
      expect(await page.textContent('.verdict')).toContain('Unacknowledged loss');
      expect(await page.locator('#account li').allTextContents()).toEqual([
        expect.stringContaining('broker-1 lost an unknown number of readings'),
        expect.stringMatching(/^porch: \d+ rejected\. <b>/),
      ]);
      const acknowledgedAt: string[] = [];
      for (const { id, routes } of gateways) routes['POST /gaps/acknowledge'] = () => acknowledgedAt.push(id);
      await page.getByRole('link', { name: 'Unacknowledged loss' }).click();
      await page.getByRole('button', { name: 'Acknowledge all' }).click();
      await page.getByRole('button', { name: 'Acknowledge', exact: true }).click();
      await eventually(() => expect(acknowledgedAt.toSorted()).toEqual(['gateway-1', 'gateway-2', 'gateway-3']));
      await openOverview();
    } finally {
      for (const gateway of gateways) gateway.delivery = undefined;
    }
    await eventually(async () => expect(await page.textContent('.verdict')).toContain('Every reading'));
  });

  it('marks the gateway that leads, and shows the term and the roles', async () => {
    const members = gateways.map(({ id }) => ({ name: id, role: 'voter' as const, isUp: id !== 'gateway-3' }));
    const common = { driver: 'raft' as const, leader: 'gateway-2', term: 7, revision: 12, members };
    for (const gateway of gateways) {
      gateway.agreement = { ...common, role: gateway.id === 'gateway-2' ? 'leader' : 'follower' };
    }
    const leader = page.locator('.node[data-tag=leader]');
    await leader.waitFor();
    expect(await leader.textContent()).toContain('gateway-2');
    expect(await leader.getAttribute('aria-label')).toContain('up, leader');
    await openPage(page, 'System');
    await page.locator('#election').getByText('Leader gateway-2, term 7').waitFor();
    expect(await page.locator('main h2').first().textContent()).toBe('Mesh');
    await open('Components');
    await page.locator('#nodes').getByText('Leader gateway-2, term 7').waitFor();
    await eventually(async () =>
      expect(await page.locator('#nodes td[data-label=Role]').allTextContents()).toEqual([
        ...['Broker', 'Broker', 'Gateway, follower', 'Gateway, leader', 'Gateway, follower', 'Store'],
      ]),
    );
    for (const gateway of gateways) {
      const { leader: _, ...none } = common;
      gateway.agreement = { ...none, role: 'candidate' };
    }
    await eventually(async () => expect(await page.textContent('#state')).toContain('The gateways have no leader'));
    await eventually(async () => expect(await page.textContent('#nodes')).toContain('No leader'));
    await openOverview();
    await page.locator('.node').first().waitFor();
    expect(await leader.count()).toBe(0);
    for (const gateway of gateways) {
      gateway.agreement = { ...common, role: gateway.id === 'gateway-2' ? 'leader' : 'follower' };
    }
    await leader.waitFor();
  });

  it('shows the clocks and their offsets over time, and an alarm', async () => {
    const synchronize = (): void => {
      for (const { id, time } of meshClocks()) gateways.find((each) => each.id === id)!.time = time;
    };
    await openPage(page, 'System');
    await open('Components');
    await page.locator('#nodes').waitFor();
    synchronize();
    await page.getByText('Time master gateway-2 · ntp, 1 of 2 servers selected · ± 8.50 ms').waitFor();
    const cells = (id: string): Promise<string[]> => page.locator(`#time tr[data-key=${id}] td`).allTextContents();
    await eventually(async () =>
      expect(await cells('gateway-1')).toEqual([
        'gateway-1',
        'Synchronized',
        'UTC',
        '−12 µs',
        '± 420 µs',
        '−12.50 ppm',
        '210 µs',
      ]),
    );
    await page.locator('#time canvas').waitFor();
    await eventually(async () => expect(await page.locator('#time .legend li').count()).toBe(3));

    gateways[0]!.time = unsynchronised();
    gateways[2]!.time = clockStatus({ isAlarmed: true, uncertaintyMs: 81, refused: { staleTerm: 3 } });
    await page.locator('#time').getByText("gateway-3's clock may be off by up to 81 ms").waitFor();
    await page.locator('#time').getByText("gateway-1's clock is not synchronized.").waitFor();
    expect(await page.getAttribute('#state', 'data-tone')).toBe('bad');
    expect(await cells('gateway-1')).toContain('Not synchronized');
    expect(await cells('gateway-3')).toContain('Too uncertain');
    expect(await page.textContent('main')).not.toContain('staleTerm');
    await openOverview();
    await page.locator('#attention').getByText("gateway-3's clock may be off").waitFor();

    synchronize();
    await eventually(async () => expect(await page.textContent('#state')).toContain('Everything is running'));
    expect(await page.locator('#attention').count()).toBe(0);
  });

  it('does not say that all is well while it cannot load the alerts', async () => {
    const isAlerts = ({ pathname }: URL) => pathname.endsWith('/alerts');
    const answer = Promise.withResolvers<void>();
    const other = await page.context().newPage();
    await other.route(isAlerts, (route) => answer.promise.then(() => route.abort()));
    await other.goto(page.url());
    await other.locator('#state').getByText('Checking the alerts').waitFor();
    answer.resolve();
    await other.locator('#state').getByText('Cannot check the alerts').waitFor();
    expect(await other.getAttribute('#state', 'data-tone')).toBe('warn');
    await other.close();
  });

  it('shows the progress of a rollout, and halts and resumes it', async () => {
    const wave = { devices: 10, updated: 4, failed: 1, away: 0, waiting: 5 };
    const rollout = {
      id: 'shim-7',
      name: 'shim',
      version: 7,
      by: 'ann',
      startedAtMs: Date.now(),
      phase: 'watching',
      wave: 2,
      waves: [wave, wave],
      failures: [{ device: 'home/pi-1', reason: 'rolled back' }],
      pending: [],
    };
    serve('GET /rollouts', () => [rollout]);
    serve('POST /rollouts/shim-7/halt', () => Object.assign(rollout, { phase: 'halted' }));
    serve('POST /rollouts/shim-7/resume', () => Object.assign(rollout, { phase: 'done' }));
    await openPage(page, 'System');
    await open('Rollouts');
    await page.getByText('Wave 2 of 2: 8 of 20 updated, 2 failed').waitFor();
    for (const [action, state] of [
      ['Halt', 'Halted'],
      ['Resume', 'Complete'],
    ] as const) {
      await page.getByRole('button', { name: `${action} shim version 7` }).click();
      await page.getByRole('button', { name: `${action} rollout` }).click();
      await page.getByRole('cell', { name: state }).waitFor();
    }
  });

  it('finds devices by their location', async () => {
    await open('Devices');
    await page.getByRole('searchbox').fill('cellar');
    await eventually(async () => expect(await page.locator('tbody tr').count()).toBe(5));
    await page.getByRole('searchbox').fill('nothing-like-it');
    await page.getByText('No device matches').waitFor();
    await page.getByRole('searchbox').fill('');
    await eventually(async () => expect(await page.locator('tbody tr').count()).toBe(DEVICES));
  });

  it('opens with a chart, compares devices, refetches when zoomed, and keeps the view in the URL', async () => {
    await open('Explore');
    await page.locator('[data-metric=temperature] canvas').waitFor();
    await page.getByRole('list', { name: 'Chosen devices' }).getByRole('button').click();
    await page.getByText('Choose devices to compare').waitFor();
    await page.getByRole('checkbox', { name: 'Kitchen 1' }).click();
    await page.getByRole('checkbox', { name: 'Cellar 1' }).click();
    await page.getByRole('checkbox', { name: 'Relative humidity' }).click();
    await page.getByRole('button', { name: '15 min' }).click();
    const before = page.url();
    expect(new URL(before).search).toBe('?device=sim-001&device=sim-002&metric=temperature&metric=humidity&range=15m');
    await page.reload();
    const chart = page.locator('[data-metric=temperature]');
    await eventually(async () =>
      expect(await chart.locator('.legend li').allTextContents()).toEqual([
        expect.stringMatching(
          /^Kitchen 1 min .*°C \(\d\d:\d\d\) · mean .*°C( \(readings cover \d+% of the time\))? · max .*°C \(\d\d:\d\d\)$/,
        ),
        expect.stringMatching(/^Cellar 1 min/),
        'Means of 2 s, in a band from min to max',
      ]),
    );
    const colours = await chart.locator('canvas').evaluate((canvas: HTMLCanvasElement) => {
      const { data } = canvas.getContext('2d')!.getImageData(0, 0, canvas.width, canvas.height);
      return new Set(new Uint32Array(data.buffer)).size;
    });
    expect(colours).toBeGreaterThan(3);

    const box = (await chart.locator('.u-over').boundingBox())!;
    await page.mouse.move(box.x + box.width / 4, box.y + 50);
    await page.mouse.down();
    await page.mouse.move(box.x + box.width / 2, box.y + 50, { steps: 3 });
    await page.mouse.up();
    await chart.getByText('Means of 1 s').waitFor();
    const { searchParams } = new URL(page.url());
    expect((Date.parse(searchParams.get('to')!) - Date.parse(searchParams.get('from')!)) / 900_000).toBeCloseTo(
      0.25,
      1,
    );
    await page.goBack();
    await chart.getByText('Means of 2 s').waitFor();
    expect(page.url()).toBe(before);
    await saveScreenshot(page, 'explore');
    await openOverview();
  });

  it("shows a link's backlog, and that a broker drains", async () => {
    const waiting = { backlogMessages: 1_234, backlogBytes: 1_572_864, backlogAgeMs: 42_000 };
    const links = brokerHealth('broker-2', ['broker-1']).links.map((link) => ({ ...link, ...waiting }));
    secondBroker = { links, isDraining: true, weight: 0 };
    await eventually(async () => {
      expect(await page.locator('.edge-label').allTextContents()).toEqual(['link <1 ms', '1,234 records, 42 s']);
      expect(await page.textContent('.node[aria-label^="broker-2"] .tag')).toBe('draining');
    });
    expect(await page.getAttribute('.node[aria-label^="broker-2"]', 'data-state')).toBe('up');
    expect(await page.textContent('#state')).toContain('broker-2 is draining');
    await saveScreenshot(page, 'draining');
    await page.setViewportSize({ width: 390, height: 844 });
    await eventually(async () =>
      expect(await page.locator('.edge-label').allTextContents()).toEqual(['<1 ms', '1,234']),
    );
    await saveScreenshot(page, 'phone-map');
    await page.setViewportSize({ width: 1280, height: 800 });
    secondBroker = {};
    await eventually(async () =>
      expect(await page.locator('.edge-label').allTextContents()).toEqual(['link <1 ms', '']),
    );
  });

  it('fails over to the other broker when one is killed, and says which is down', async () => {
    liveBroker = brokers[1];
    await brokers[0].kill();
    await page.locator('#attention').getByText('broker-1 is down').waitFor();
    await eventually(async () =>
      expect(await page.getAttribute('.node[aria-label^="broker-1"]', 'data-state')).toBe('down'),
    );
    await page.getByText('connected to broker-2').waitFor();
    await open('Devices');
    const before = await firstValues().textContent();
    await eventually(async () => expect(await firstValues().textContent()).not.toBe(before));
    await openOverview();
  });

  it('says that a gateway and the store are down', async () => {
    await gateways[2]?.stop();
    await influxd.stop();
    await eventually(async () => {
      expect(await page.getAttribute('.node[aria-label^="gateway-3"]', 'data-state')).toBe('down');
      expect(await page.getAttribute('.node[aria-label^="Store"]', 'data-state')).toBe('down');
    });
    expect(await page.textContent('.verdict')).toContain('Using the last report from gateway-3');
    await saveScreenshot(page, 'trouble');
  });

  it('sorts alerts and faults together by severity', async () => {
    const alert = { state: 'firing', device: 'door', sinceMs: Date.now(), isSilenced: false, isMissing: false };
    const active = ['info', 'warning', 'critical'].map((severity) => ({
      ...alert,
      rule: severity,
      severity,
      text: `a ${severity} alert`,
    }));
    serve('GET /alerts', () => ({ rules: [], active, deliveries: {} }));
    secondBroker = { isDraining: true };
    await eventually(async () =>
      expect(await page.textContent('#attention')).toMatch(
        /critical alert.*store is unreachable.*is draining.*warning alert.*info alert/,
      ),
    );
    active.pop();
    await page.getByText('a critical alert').waitFor({ state: 'detached' });
    expect(await page.textContent('#state a')).toBe('broker-1 is down');
  });

  it('sent requests only to the console, and logged no error', () => {
    expect([...requestedHosts]).toEqual([new URL(mesh.url).host]);
    expect(consoleErrors).toEqual([]);
  });
});
