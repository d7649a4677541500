import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { FAULTS_PATH } from '../../../dashboards/console/model/faults.ts';
import { eventually } from '../../support/eventually.ts';
import { isRunning, run, TestMesh } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { firstOf } from '../../support/tier.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { openPage } from '../support/menus.ts';
import { auditPage, saveScreenshot } from '../support/page-audit.ts';
import { type ConsoleSession, consoleUrlOf, logIn, loginLinkOf } from '../support/session.ts';

const TIMEOUT_MS = 240_000;
const POLL = { timeout: 180_000, interval: 500 };
/** How each fault shows outside the timeline. */
const SIGNS: Record<string, string> = {
  'Kill the leader': '#map .node[data-state=down]:has-text("gateway-")',
  'Kill a broker': '#map .node[data-state=down]:has-text("broker-2")',
  'Stop the store': '#map .node[data-state=down]:has-text("Store")',
  'Cut a gateway off':
    'main:has(#election:has-text("cut off")) #map:has(.node[data-tag="cut off"]) g:has(> .edge:not(.link)):not(:has([data-state=up]))',
  'Skew a clock': '#berkeley:has-text("ms, outlier")',
};

describeWithPeers("the demo's fault buttons", ['chromium'], () => {
  let mesh: TestMesh;
  let browser: Browser;
  let page: Page;
  let link: ConsoleSession;
  const press = (fault: string, user = link) => user.send('POST', FAULTS_PATH, { fault });
  const card = () => page.locator('#faults').innerText();
  const untilStatusPasses = () => eventually(() => mesh.cli('status'), 60_000, 1_000);

  async function expectInView(): Promise<void> {
    const bar = (await page.getByRole('navigation', { name: 'Pages' }).boundingBox())!;
    for (const role of ['status', 'log'] as const) {
      const { y, height } = (await page.locator('#faults').getByRole(role).boundingBox())!;
      expect(y, role).toBeGreaterThan(60);
      expect(y + height, role).toBeLessThanOrEqual(bar.y > 400 ? bar.y : 800);
    }
  }

  beforeAll(async () => {
    mesh = await TestMesh.start('--devices', '3');
    link = await logIn(mesh);
    browser = await launchBrowser();
    page = await browser.context.newPage();
    await page.goto(loginLinkOf(mesh));
    await openPage(page, 'System');
    await untilStatusPasses();
  }, TIMEOUT_MS);

  afterAll(async () => {
    await browser?.close();
    await mesh?.destroy();
  });

  it(
    'refuses anonymous and cross-site requests, accounts below operator, and unknown faults',
    async () => {
      const post = async (headers: Record<string, string>) => {
        const init = {
          method: 'POST',
          body: '{"fault":"store"}',
          headers: { 'content-type': 'application/json', ...headers },
        };
        return (await fetch(consoleUrlOf(mesh) + FAULTS_PATH, init)).status;
      };
      const { cookie, csrfToken } = link;
      expect(await post({})).toBe(401);
      expect(await post({ cookie })).toBe(403);
      expect(await post({ cookie, 'x-csrf-token': csrfToken, origin: 'http://other.example' })).toBe(403);
      for (const [username, options, code] of [
        ['viewer', '--role reader', 'OPERATOR_REQUIRED'],
        ['worker', '--role staff', 'OPERATOR_REQUIRED'],
        ['scoped', '--role staff --device this-machine', 'OUT_OF_SCOPE'],
      ] as const) {
        const { password } = await mesh.json(`user add ${username} ${options}`);
        const user = await eventually(() => logIn(mesh, { username, password }), 60_000, 1_000);
        expect(await press('store', user)).toMatchObject({ status: 403, body: { code } });
        expect((await user.send('GET', FAULTS_PATH)).status).toBe(403);
      }
      expect((await press('disk')).status).toBe(400);
      expect((await link.send('GET', FAULTS_PATH)).body).toEqual({ isRunning: false, events: [] });
    },
    TIMEOUT_MS,
  );

  it.each(
    firstOf([
      [
        'Kill the leader',
        /leader, (gateway-\d).*\1: no response.*elected leader in term/s,
        /Restart.*responding again/s,
      ],
      ['Kill a broker', /link to broker-2 down/, /Restart broker-2.*link to broker-2 up/s],
      [
        'Stop the store',
        /store unreachable.*\d readings waiting on disk/s,
        /Start the store.*writing to the store again/s,
      ],
      [
        'Cut a gateway off',
        /Cut (gateway-\d).*SWIM: \1 is (suspect|dead)/s,
        /Reconnect.*on gateway-1, gateway-2, gateway-3/s,
      ],
      ['Skew a clock', /clock of (gateway-\d).*\1 is an outlier/s, /left out.*count in the average/s],
    ]),
  )(
    '%s: shows, heals, and loses no acknowledged reading',
    async (name, shown, healed) => {
      const button = page.getByRole('button', { name });
      // The first fault is pressed on a phone, with the button at the bottom of the screen.
      await page.setViewportSize({ width: name === 'Kill the leader' ? 360 : 1280, height: 800 });
      await button.evaluate((each) => each.scrollIntoView(false));
      await button.click();
      await expect.poll(() => page.locator('#faults [role=status]').innerText(), POLL).toMatch(/watching/);
      expect(await button.isDisabled()).toBe(true);
      const signs = () => page.locator(SIGNS[name]!).count();
      await expect.poll(signs, { ...POLL, timeout: 60_000 }).toBeGreaterThan(0);
      await expect.poll(card, { ...POLL, timeout: 60_000 }).toMatch(shown);
      await saveScreenshot(page, name, true);
      await expect.poll(() => button.isEnabled(), POLL).toBe(true);
      await expect.poll(signs, POLL).toBe(0);
      expect(await card()).toMatch(healed);
      expect(await card()).toMatch(/\n0 lost\s+of [1-9][\d,]* acknowledged/);
      await expectInView();
      await untilStatusPasses();
    },
    TIMEOUT_MS,
  );

  it(
    'fits a phone, and leaves no device or crash report behind',
    async () => {
      await auditPage(page, 'faults', 'page');
      expect(await mesh.cli('device list')).not.toContain('lattice-doctor');
      expect(mesh.stderr).not.toContain('restarting');
    },
    TIMEOUT_MS,
  );

  it(
    'ends a fault without a browser [full]',
    async () => {
      await page.close();
      expect((await press('clock')).body.isRunning).toBe(true);
      await expect.poll(async () => (await link.send('GET', FAULTS_PATH)).body.result?.lost, POLL).toBe(0);
    },
    TIMEOUT_MS,
  );

  it(
    'starts one fault for many presses, and leaves no process after Ctrl-C during it [full]',
    async () => {
      const presses = await Promise.all(Array.from({ length: 5 }, () => press('broker')));
      expect(presses.map(({ status }) => status).sort()).toEqual([200, 409, 409, 409, 409]);
      const { pid } = loadEndpoints(mesh.dataDir).brokers[1]!;
      await expect.poll(() => isRunning(pid), POLL).toBe(false);
      expect(await mesh.interrupt()).toBe(0);
      expect((await run('ps', ['-e', '-ww', '-o', 'args'])).stdout).not.toContain(mesh.dataDir);
    },
    TIMEOUT_MS,
  );

  it(
    'restarts healthy, and has no routes or hook with --no-demo [full]',
    async () => {
      await mesh.up('--no-demo');
      link = await logIn(mesh);
      expect([(await press('store')).status, (await link.send('GET', FAULTS_PATH)).status]).toEqual([404, 404]);
      const { stdout } = await run('ps', ['-ww', '-o', 'args', '-p', String(mesh.endpoints.gateways[0]!.pid)]);
      expect(stdout).toContain('gateway-1.yaml');
      expect(stdout).not.toContain('gateway-hook');
      await untilStatusPasses();
    },
    TIMEOUT_MS,
  );
});
