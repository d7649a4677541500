import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { history } from '../../library/index.ts';
import { bundleForBrowsers } from '../../scripts/library.ts';
import { type Browser, launchBrowser } from '../dashboards/support/browser.ts';
import { eventually } from '../support/eventually.ts';
import { freePort } from '../support/free-port.ts';
import { TestNode } from '../support/in-process/index.ts';
import { ROOT } from '../support/mesh.ts';
import { describeWithPeers } from '../support/peers.ts';

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8');

describeWithPeers('the web page of the manual', ['chromium'], () => {
  let node: TestNode;
  let browser: Browser;
  let page: Page;
  let origin: string;
  let bundle: string;
  let login: { wsUrl: string; apiUrl: string; password: string };
  const server = createServer(({ url }, response) => {
    if (url === '/mqtt.js')
      return response.setHeader('content-type', 'text/javascript').end(read('node_modules/mqtt/dist/mqtt.esm.js'));
    if (url === '/lattice.js') return response.setHeader('content-type', 'text/javascript').end(bundle);
    const example = /```js\n(.*?)```/s.exec(read('docs/web-pages.md'))![1]!;
    const script = url === '/' ? example.replace(/(?<=const login = ).*/, JSON.stringify(login)) : '';
    const map = '<script type="importmap">{"imports":{"mqtt":"/mqtt.js","lattice-mesh":"/lattice.js"}}</script>';
    return response.setHeader('content-type', 'text/html').end(`${map}<body><script type="module">${script}</script>`);
  });
  const publish = (device: string, temperature: number) =>
    node.cli('pub', `mesh/v1/home/${device}/state`, JSON.stringify({ temperature }));
  /** The status that the page sees, or `blocked` if the browser withholds the response. */
  const statusOf = (url: string, init: RequestInit) =>
    page.evaluate(
      ([url, init]) =>
        fetch(url, init).then(
          ({ status }) => status,
          () => 'blocked',
        ),
      [url, init] as const,
    );
  /** Runs the body of an async function in the page, with `site` open. Resolves with its result, or with the error's code. */
  const withSite = (user: object, body: string) =>
    page.evaluate(`import('lattice-mesh').then(async ({ openSite }) => {
      await using site = await openSite(${JSON.stringify(user)});
      ${body}
    }).catch((error) => error.code ?? String(error))`);
  const asUser = (password = login.password) => ({ headers: { authorization: basicAuthHeader('kiosk', password) } });

  beforeAll(async () => {
    [node, browser] = await Promise.all([TestNode.start(), launchBrowser()]);
    bundle = (await bundleForBrowsers()).code;
    const port = await freePort();
    server.listen(port, '127.0.0.1');
    origin = `http://127.0.0.1:${port}`;
    page = await browser.context.newPage();
    login = await node.json('user add kiosk --role reader --device greenhouse-* --all-urls');
    await Promise.all([publish('greenhouse-1', 21.5), publish('safe', 7)]);
    await eventually(() => history({ ...login, metrics: ['temperature'] }));
  });
  afterAll(async () => {
    server.close();
    await Promise.all([browser?.close(), node?.destroy()]);
  });

  it('cannot read from a gateway by default', async () => {
    await page.goto(`${origin}/empty`);
    expect(await statusOf(`${login.apiUrl}/devices`, asUser())).toBe('blocked');
    expect(await withSite(login, '')).toBe('UNREACHABLE');
  });

  it("shows its user's history and live readings once its origin is allowed", async () => {
    await node.json(`site set --allowed-origin ${origin}/`);
    await page.goto(origin);
    await page.getByText(/greenhouse-1 at .*: 21\.5/).waitFor();
    await page.getByText('greenhouse-1 is online: 21.5').waitFor();
    await publish('safe', 8);
    await publish('greenhouse-1', 22);
    await page.getByText('greenhouse-1 now: 22').waitFor();
    expect(await page.locator('body').innerText()).not.toContain('safe');
  });

  it('finds its addresses on the Connect page', async () => {
    await page.goto(node.endpoints.console);
    await page.getByRole('navigation').getByRole('button', { name: 'Manage' }).click();
    await page.getByRole('navigation').getByRole('link', { name: 'Connect' }).click();
    await page.locator('#web').waitFor();
    expect(await page.locator('#web dd code').allTextContents()).toEqual([
      login.wsUrl,
      '$readings/home/+',
      login.apiUrl,
    ]);
  });

  it("needs a password, and does not get the console's login", async () => {
    const session = new URL('/api/session', node.endpoints.console).href;
    expect(await statusOf(session, {})).toBe(200);
    await page.goto(`${origin}/empty`);
    expect(await statusOf(session, { credentials: 'include' })).toBe('blocked');
    expect(await statusOf(`${login.apiUrl}/devices?all=true`, asUser())).toBe(200);
    expect(await statusOf(`${login.apiUrl}/devices`, asUser('wrong'))).toBe(401);
    expect(await statusOf(`${login.apiUrl}/devices`, { ...asUser(), credentials: 'include' })).toBe('blocked');
    const json = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    for (const [path, init] of [
      ['health', {}],
      ['enrol', json],
      ['uplink', json],
    ] as const)
      expect(await statusOf(`${login.apiUrl}/${path}`, init), path).toBe(403);
  });

  it("has its user's rights, except for keys and password hashes", async () => {
    const operator = { apiUrl: login.apiUrl, username: node.endpoints.username, password: node.endpoints.password };
    const label = "return (await site.device('greenhouse-1').label({ label: 'Süd' })).label";
    await page.goto(`${origin}/empty`);
    expect(await withSite({ ...login, password: 'wrong' }, '')).toBe('AUTH_FAILED');
    expect(await withSite(login, "await site.device('safe').get()")).toBe('ACCOUNT_NOT_FOUND');
    expect(await withSite(login, label)).toBe('OUT_OF_SCOPE');
    expect(await withSite(operator, label)).toBe('Süd');
    expect(await withSite(operator, "await site.alerts.remove({ name: 'none' })")).toBe('ALERT_RULE_UNKNOWN');
    expect(await withSite(operator, 'await site.api.admin.accounts()')).toBe('REFUSED_FOR_SAFETY');
  });

  it('has locks, the KV store, shared state and consumers', async () => {
    const backend = await node.json('user add app --prefix app/ --all-urls');
    await page.goto(`${origin}/empty`);
    const program = `await using held = await site.lock('app/door');
      await site.kv.put('app/mode', 'eco');
      await site.state.counter('app/visits').add(2);
      for await (const { readings } of site.consume('page'))
        return [held.isHeld(), (await site.kv.get('app/mode')).value, await site.state.counter('app/visits').value(), readings.length > 0];`;
    expect(await withSite(backend, program)).toEqual([true, 'eco', 2, true]);
  });

  it("cannot make a change by a form's POST, to which a browser may add a remembered password", async () => {
    const authorization = basicAuthHeader(node.endpoints.username, node.endpoints.password);
    const post = (headers: object) =>
      fetch(`${login.apiUrl}/automations/none/pause`, { method: 'POST', headers: { authorization, ...headers } });
    for (const from of [origin, 'null']) expect((await post({ origin: from })).status).toBe(403);
    expect((await post({})).status).toBe(404);
  });

  it('is blocked at another origin, and again once the list is emptied', async () => {
    await page.goto(`${origin.replace('127.0.0.1', 'localhost')}/empty`);
    expect(await statusOf(`${login.apiUrl}/devices`, asUser())).toBe('blocked');
    await node.json('site set --allowed-origin default');
    await page.goto(`${origin}/empty`);
    expect(await statusOf(`${login.apiUrl}/devices?all=true`, asUser())).toBe('blocked');
  });
});
