import { globSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import mqtt from 'mqtt';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { OPERATIONS } from '../../../core/operations/index.ts';
import { type BoardView, LINK_HEADER } from '../../../dashboards/console/model/boards.ts';
import { APIS } from '../../docs/reference/routes.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { lattice } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { choose } from '../support/menus.ts';
import { auditPage } from '../support/page-audit.ts';
import { type ConsoleSession, consoleUrlOf, logIn, loginLinkOf } from '../support/session.ts';

const POLL = { timeout: 60_000, interval: 100 };
const DEVICES = '/api/gateway/devices/home';

describeWithPeers('a board and its link', ['chromium'], () => {
  let mesh: TestNode;
  let browser: Browser;
  let page: Page;
  let wall: Page;
  let api: ConsoleSession;
  let route: string;
  let secret: string;
  let backups: string;
  const pageErrors: string[] = [];

  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const withLink = (path: string, method = 'GET') =>
    fetch(consoleUrlOf(mesh) + path, { method, headers: { [LINK_HEADER]: secret }, redirect: 'manual' });
  const view = async (): Promise<BoardView> => (await withLink('/api/wall?days=true')).json();
  const wallText = () => wall.locator('main').innerText();

  async function publish(device: string, ...readings: object[]): Promise<void> {
    const { username, password } = mesh.endpoints;
    const { host, port } = mesh.broker(0);
    const client = await mqtt.connectAsync({ host, port, username, password });
    for (const reading of readings)
      await client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(reading), { qos: 1 });
    await client.endAsync();
    await vi.waitUntil(async () => (await api.send('GET', `${DEVICES}/${device}`)).status === 200, POLL);
  }

  beforeAll(async () => {
    backups = mkdtempSync(join(tmpdir(), 'lattice-boards-'));
    mesh = await TestNode.prepare();
    [, browser] = await Promise.all([mesh.up(), launchBrowser()]);
    api = await logIn(mesh);
    [page, wall] = [await browser.context.newPage(), await browser.context.newPage()];
    for (const each of [page, wall]) each.on('pageerror', (error) => pageErrors.push(error.message));
    await page.goto(loginLinkOf(mesh));
    const hours = Array.from({ length: 60 }, (_, at) => ({ at, ts: Date.now() - (59 - at) * 3_600_000 }));
    await publish('meter', ...hours.map(({ at, ts }) => ({ ts, energy: at / 2, power: 500 + at, voltage: 231.25 })));
    await publish('fridge', { temperature: 4.5, humidity: 61 });
    await publish('bedroom', { temperature: 19.75 });
  });

  afterAll(async () => {
    await browser?.close();
    await mesh?.destroy();
    rmSync(backups, { recursive: true, force: true });
  });

  it('pins onto a new board, and reorders it by keyboard', async () => {
    await button('More of fridge').click();
    await button('Pin fridge').click();
    await page.getByLabel('Board name').fill('Cold <b>room</b>');
    await page.keyboard.press('Enter');
    await page.locator('article[data-key=fridge]').getByText('Pinned').waitFor();
    route = `/api/gateway/boards/${(await api.send('GET', '/api/boards')).body.boards[0].id}`;
    await page.getByRole('link', { name: 'meter', exact: true }).click();
    for (const [label, name] of [
      ['Power', 'chart of meter power'],
      ['Energy', 'daily bars of meter energy'],
    ]) {
      await choose(page, `Actions for ${label}`, `Pin ${name}`);
      await page.getByLabel('Board', { exact: true }).waitFor();
      await button('Pin').click();
      await page
        .locator('.chart', { has: button(`Actions for ${label}`) })
        .getByText('Pinned')
        .waitFor();
    }
    expect((await api.send('POST', `${route}/pin`, { item: { kind: 'tile', device: 'bedroom' } })).status).toBe(200);

    await page.getByRole('link', { name: 'Boards' }).click();
    await button('Arrange').click();
    const order = () => page.locator('.board > li').evaluateAll((all) => all.map((li) => li.dataset['kind']).join());
    const focus = () => page.evaluate(() => document.activeElement?.textContent);
    await button('Later fridge').focus();
    for (const expected of ['chart,tile,bars,tile', 'chart,bars,tile,tile']) {
      await page.keyboard.press('Enter');
      await expect.poll(order, POLL).toBe(expected);
      expect(await focus()).toBe('Later fridge');
    }
    await page.keyboard.press('Shift+Tab');
    await page.keyboard.press('Enter');
    await expect.poll(order, POLL).toBe('chart,tile,bars,tile');
    expect(await focus()).toBe('Earlier fridge');
    await button('Unpin bedroom').press('Enter');
    await expect.poll(order, POLL).toBe('chart,tile,bars');
    expect(await focus()).toBe('Cold <b>room</b>');
    await auditPage(page, 'board');
  });

  it('shows the board at its link, without a login', async () => {
    await choose(page, 'Actions', 'Links');
    await page.getByLabel('Name of a new link').fill('Hall');
    await page.keyboard.press('Enter');
    const url = await page.locator('dialog pre').innerText();
    secret = new URL(url).hash.slice(1);
    await auditPage(page, 'board-links');
    await page.close();
    await browser.context.clearCookies();
    const leaks: string[] = [];
    wall.on('request', (request) => {
      if (`${request.url().split('#')[0]} ${request.headers()['referer']}`.includes(secret)) leaks.push(request.url());
    });
    wall.on('response', (response) => void ([401, 403].includes(response.status()) && leaks.push(response.url())));
    await wall.goto(url);
    await expect.poll(wallText, POLL).toMatch(/Cold <b>room<\/b>.*meter: .*fridge.*4\.5.*24 h/s);
    await wall.locator('[data-kind=chart] canvas').waitFor();
    await expect.poll(wallText, POLL).toContain('Yesterday 12 kWh');
    expect(await wall.locator('a, .fault').count()).toBe(0);
    await auditPage(wall, 'wall');
    expect(leaks).toEqual([]);
  });

  it('lets the link read its pins, and no other route, device or metric', async () => {
    const series = ['/api/history', '/api/history/consumption', '/api/history/alerts'];
    const routes = Object.entries(APIS.console.routes).flatMap(([name, { access }]) =>
      access === 'public' ? [] : name,
    );
    const forwarded = OPERATIONS.map(({ method, path }) => `${method} /api/gateway${path.replace(/:\w+/g, 'x')}`);
    const others = ['GET /app.js', 'POST /api/wall', 'HEAD /api/history', 'GET /', 'GET /boards/a', 'GET /cluster'];
    const allowed: string[] = [];
    for (const name of [...routes, ...forwarded, ...others]) {
      const [method, path] = name.split(' ');
      const { status } = await withLink(`${path}?device=meter&metric=power`, method);
      if (status !== 403) allowed.push(`${name} ${status}`);
    }
    expect(allowed.sort()).toEqual([...series, '/api/wall'].map((path) => `GET ${path} 200`).sort());
    for (const query of [
      'device=bedroom&metric=temperature',
      'device=meter&metric=voltage',
      'device=meter&metric=power&metric=voltage',
      'device=meter&device=bedroom&metric=power',
      'device=fridge',
    ])
      for (const path of series) expect((await withLink(`${path}?${query}`)).status, `${path}?${query}`).toBe(403);
    expect(JSON.stringify(await view())).not.toMatch(/bedroom|voltage|231\.25|hash/);
    expect((await fetch(`${consoleUrlOf(mesh)}/api/wall`, { headers: { cookie: api.cookie } })).status).toBe(401);
  });

  it('looks stale while the node is down, and reconnects', async () => {
    await mesh.interrupt();
    await expect.poll(wallText, POLL).toContain('Not connected');
    await expect.poll(() => wall.locator('.board [data-stale="true"]').count(), POLL).toBe(3);
    await auditPage(wall, 'wall-stale');
    const files = globSync('**/*', { cwd: mesh.dataDir }).map((file) => join(mesh.dataDir, file));
    expect(files.filter((file) => statSync(file).isFile() && readFileSync(file).includes(secret))).toEqual([]);
    await mesh.up();
    await publish('fridge', { temperature: 6.5 });
    await expect.poll(wallText, POLL).toMatch(/6\.5\s*°C/);
    expect(await wallText()).not.toContain('Not connected');
  });

  it('is restored from a backup, with its link', async () => {
    const file = join(backups, 'site.backup');
    const { boards } = (await api.send('GET', '/api/boards')).body;
    expect(await lattice('backup', file, '--data', mesh.dataDir)).toMatchObject({ code: 0 });
    await mesh.destroy();
    expect(await lattice('restore', file, '--data', mesh.dataDir)).toMatchObject({ code: 0 });
    await mesh.up();
    api = await logIn(mesh);
    await expect.poll(async () => (await api.send('GET', '/api/boards')).body.boards, POLL).toEqual(boards);
    await publish('fridge', { temperature: 7.5 });
    await expect.poll(wallText, POLL).toMatch(/7\.5\s*°C/);
  });

  it('follows a renamed device, and does not show a new one in place of a removed one', async () => {
    expect((await api.send('POST', `${DEVICES}/fridge/rename`, { to: 'cooler' })).status).toBe(200);
    expect((await api.send('DELETE', `${DEVICES}/meter`)).status).toBe(200);
    expect((await api.send('POST', `${DEVICES}/meter`, {})).status).toBe(200);
    await publish('meter', { power: 777 });
    await expect.poll(wallText, POLL).toMatch(/was removed.*cooler.*7\.5.*was removed/s);
    expect((await withLink('/api/history?device=meter&metric=power')).status).toBe(403);
  });

  it('clears an open tab when the link is revoked', async () => {
    const { hash } = (await api.send('GET', '/api/boards')).body.boards[0].links[0];
    expect((await api.send('DELETE', `${route}/links/${hash}`)).status).toBe(200);
    await expect.poll(wallText, POLL).toMatch(/^This link does not work[^\d]*$/);
    expect((await withLink('/api/wall')).status).toBe(401);
    expect(pageErrors).toEqual([]);
  });
});
