import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import mqtt from 'mqtt';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePort } from '../../support/free-port.ts';
import { TestCommand, TestNode } from '../../support/in-process/index.ts';
import { ROOT } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { choose, openPage } from '../support/menus.ts';
import { startNginx } from '../support/nginx.ts';
import { CLIENT, startProvider } from '../support/oidc-provider.ts';
import { auditPage } from '../support/page-audit.ts';
import { consoleUrlOf, logIn } from '../support/session.ts';

const POLL = { timeout: 60_000, interval: 100 };
/** A host name that Chromium resolves to loopback, but that the console does not accept by default, unlike `localhost`. */
const HOST = 'farm.localhost';
/** nginx holds a compressed response back until it has filled a buffer. */
const BUFFERING = `location /buffered/ {
  proxy_pass http://127.0.0.1:8080; proxy_ignore_headers X-Accel-Buffering; gzip on; gzip_types text/event-stream;
}`;
const PEOPLE = {
  namesake: { preferred_username: 'operator', groups: 'growers' },
  stranger: { preferred_username: 'stranger', groups: ['visitors'] },
};

describeWithPeers('the console behind nginx', ['chromium', 'nginx'], () => {
  let mesh: TestNode;
  let browser: Browser;
  let page: Page;
  let origin: string;
  let url: string;
  let provider: Awaited<ReturnType<typeof startProvider>>;
  let stopNginx: () => Promise<void>;
  let wallLink: string;
  const faults: string[] = [];

  const click = (role: 'button' | 'link', name: string) => page.getByRole(role, { name, exact: true }).click();
  const shows = (text: RegExp) => expect.poll(() => page.locator('main').innerText(), POLL).toMatch(text);
  const opens = (target: string, html: string) =>
    expect.poll(async () => (await page.goto(target))?.text(), POLL).toContain(html);
  const session = async () => (await page.goto(`${url}/api/session`))?.json();

  async function publish(device: string, temperature: number): Promise<void> {
    const [{ username, password }, { host, port }] = [mesh.endpoints, mesh.broker(0)];
    const client = await mqtt.connectAsync({ host, port, username, password });
    await client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify({ temperature }), { qos: 1 });
    await client.endAsync();
  }
  async function forgetLogins(): Promise<void> {
    await page.goto('about:blank');
    await browser.context.clearCookies();
  }
  async function setPublicPath(path: string): Promise<void> {
    url = origin + path;
    await mesh.cli('site set --public-url', url);
    await forgetLogins();
    await opens(url, `action="${path}/login"`);
  }
  async function logInAndWatch(temperature: number): Promise<void> {
    await page.getByLabel('Username').fill(mesh.endpoints.username);
    await page.getByLabel('Password', { exact: true }).fill(mesh.endpoints.password);
    await click('button', 'Log in');
    await shows(/fridge/);
    await publish('fridge', temperature);
    await shows(new RegExp(`${temperature}\\s*°C`));
  }
  async function logInAs(subject: keyof typeof PEOPLE): Promise<void> {
    await forgetLogins();
    await opens(`${url}/devices`, 'Log in with');
    await click('link', 'Log in with Farm <ID>');
    await click('link', subject);
  }

  beforeAll(async () => {
    mesh = await TestNode.prepare();
    [, browser] = await Promise.all([mesh.up(), launchBrowser({ ignoreHTTPSErrors: true })]);
    const port = await freePort();
    origin = `https://${HOST}:${port}`;
    const documented = /```nginx([^`]*)/.exec(readFileSync(join(ROOT, 'docs/network.md'), 'utf8'))?.[1];
    const locations = `${documented} ${BUFFERING} location /bare/ { proxy_pass http://127.0.0.1:8080/; } location / { return 418; }`;
    stopNginx = await startNginx(HOST, port, locations.replaceAll('http://127.0.0.1:8080', consoleUrlOf(mesh)));
    provider = await startProvider(`${origin}/lattice/login/sso/callback`, PEOPLE);
    page = await browser.context.newPage();
    await publish('fridge', 4.5);
    await publish('bedroom', 19.5);
  });

  afterAll(async () => {
    await browser?.close();
    provider?.stop();
    await stopNginx?.();
    await mesh?.destroy();
  });

  it('names the missing setting on a page', async () => {
    for (const path of ['/lattice/', '/bare/']) {
      // Until the console has loaded the site's settings, the page says to try again.
      await opens(origin + path, 'lattice site set --public-url');
      await shows(/lattice site set --public-url/);
    }
  });

  it.each([
    ['strips the path and adds no header', '/bare', 5.5],
    ['keeps the path and Host', '/lattice', 6.5],
  ])('logs in and shows live values if the proxy %s', async (_how, path, temperature) => {
    await setPublicPath(path);
    await logInAndWatch(temperature);
    expect(await browser.context.cookies()).toMatchObject([{ secure: true, httpOnly: true }]);
    await click('link', 'fridge');
    expect(page.url()).toBe(`${url}/devices/fridge`);
    await page.reload();
    await page.getByRole('heading', { name: 'fridge', level: 1 }).waitFor();
  });

  it("keeps every page's links and requests under the path", async () => {
    page.on('pageerror', ({ message }) => faults.push(message));
    page.on('response', (response) => response.status() === 418 && faults.push(response.url()));
    const links = page.getByRole('navigation', { name: 'Pages' }).locator('a');
    for (const name of new Set(await links.allTextContents())) {
      await openPage(page, name);
      await expect.poll(() => links.getByText(name).first().getAttribute('aria-current'), POLL).toBe('page');
      expect(await page.content()).not.toMatch(/ (href|src)="\/(?!lattice\/(?!lattice))/);
    }
    const { manifest } = await (await browser.context.newCDPSession(page)).send('Page.getAppManifest');
    expect(manifest).toMatchObject({ startUrl: `${url}/`, scope: `${url}/`, icons: [{ url: `${url}/icon.png` }] });
    expect(faults).toEqual([]);
  });

  it("opens a board's link without a login", async () => {
    const board = { name: 'Cold room', item: { kind: 'tile', device: 'fridge' } };
    expect((await (await logIn(mesh)).send('POST', '/api/gateway/boards', board)).status).toBe(200);
    await click('link', 'Boards');
    await choose(page, 'Actions', 'Links');
    await page.getByLabel('Name of a new link').fill('Hall');
    await page.keyboard.press('Enter');
    wallLink = await page.locator('dialog pre').innerText();
    expect(wallLink).toContain(`${url}/wall#`);
    await page.keyboard.press('Escape');
    await click('button', 'Log out');
    await page.getByLabel('Username').waitFor();
    expect(await browser.context.cookies()).toEqual([]);
    await page.goto(wallLink);
    await shows(/6\.5\s*°C/);
    expect(faults).toEqual([]);
  });

  it("gives a provider's person their group's role and scope, and never a local account", async () => {
    const flags = ['--client-id', CLIENT.client_id, '--client-secret-stdin', '--name', 'Farm <ID>', '--json'];
    const set = await new TestCommand(
      ['sso', 'set', provider.issuer, ...flags, '--data', mesh.dataDir],
      CLIENT.client_secret,
    ).ended;
    expect(set.code, set.stderr).toBe(0);
    expect(set.stdout).not.toContain(CLIENT.client_secret);
    expect(await mesh.cli('sso allow growers --role staff --device fr*')).toMatch(/growers +staff/);
    await logInAs('stranger');
    await shows(/None of your groups/);
    await auditPage(page, 'login-sso');
    expect(await session()).toMatchObject({ code: 'AUTH_REQUIRED' });

    await logInAs('namesake');
    await shows(/fridge/);
    expect(page.url()).toBe(`${url}/devices`);
    expect(await page.content()).not.toContain('bedroom');
    expect(await session()).toMatchObject({ username: 'operator@sso', role: 'staff', scope: { devices: ['fr*'] } });
  });

  it('refuses a removed person until they are readmitted, and ends the sessions of a disallowed group', async () => {
    await mesh.cli('user remove operator@sso --yes');
    await logInAs('namesake');
    await shows(/has removed your account/);
    await mesh.cli('sso readmit operator@sso');
    await logInAs('namesake');
    await shows(/fridge/);
    await mesh.cli('sso disallow growers');
    await page.getByLabel('Username').waitFor();
  });

  it('refuses a response to a login that this browser did not begin', async () => {
    const callback = `${url}/login/sso/callback?code=a&state=b&iss=${provider.issuer}`;
    await forgetLogins();
    await page.goto(callback);
    await shows(/began in another browser/);
    await page.goto(`${url}/login/sso`);
    await page.goto(callback);
    await shows(/unexpected "state"/);
  });

  it('lets the local operator in while the provider is down, and without the proxy', async () => {
    provider.stop();
    await click('link', 'Log in with Farm <ID>');
    await shows(/ECONNREFUSED/);
    await logInAndWatch(7.5);
    await forgetLogins();
    await page.goto(consoleUrlOf(mesh));
    await logInAndWatch(8.5);
    expect(await browser.context.cookies()).toMatchObject([{ secure: false }]);
  });

  it("shows the operator the provider's error and the groups received", async () => {
    await openPage(page, 'Settings');
    await shows(/Last error.*ECONNREFUSED.*stranger.*Groups received: visitors/s);
    await page.locator('#sign-on').scrollIntoViewIfNeeded();
    await auditPage(page, 'settings-sign-on', 'page');
  });

  it('keeps the live pages current behind a proxy that buffers events [full]', async () => {
    await setPublicPath('/buffered');
    await Promise.all([page.waitForResponse(/\/buffered\/api\/mesh/), logInAndWatch(9.5)]);
    let temperature = 20.5;
    async function follows(): Promise<void> {
      await shows(/fridge/);
      await publish('fridge', ++temperature);
      await shows(new RegExp(`${temperature}\\s*°C`));
    }
    for (const link of ['Devices', 'fridge', 'Boards']) {
      await click('link', link);
      await follows();
    }

    const state = () => page.locator('#state').innerText();
    await browser.context.setOffline(true);
    await expect.poll(state, POLL).toContain('lost');
    await browser.context.setOffline(false);
    await expect.poll(state, POLL).not.toContain('lost');

    await page.goto(wallLink.replace('/lattice/', '/buffered/'));
    await follows();
    await Promise.all([
      page.waitForResponse(/api\/topics/),
      page.goto(`${url}/topics?topic=mesh/v1/home/fridge/state`),
    ]);
    await publish('fridge', 31.25);
    await shows(/31\.25/);
    expect(faults).toEqual([]);
  });
});
