import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { consoleCredentials } from '../../../core/auth/index.ts';
import { readSecrets } from '../../../core/site/local-mesh/index.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { lattice } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { startTestConsole } from '../support/fleet.ts';
import { auditPage } from '../support/page-audit.ts';
import { type ConsoleSession, consoleUrlOf, logIn } from '../support/session.ts';

const POLL = { timeout: 60_000, interval: 100 };
const GROWER = { username: 'grower', password: 'tomatoes in May' };

describeWithPeers('logins and invitations', ['chromium'], () => {
  let mesh: TestNode;
  let browser: Browser;
  let page: Page;
  let owner: ConsoleSession;
  let url: string;

  const press = (name: string) => page.getByRole('button', { name, exact: true }).last().click();
  const call = (method: string, path: string, body: object = {}, user = owner) =>
    user.send(method, `/api/gateway${path}`, body);
  const invite = async (username: string, user = owner): Promise<string> =>
    url + (await call('POST', '/invitations', { username, role: 'reader' }, user)).body.path;
  const accept = async (link: string, password = 'a good password') =>
    (await fetch(link, { method: 'POST', body: new URLSearchParams({ password }), redirect: 'manual' })).status;
  const statusOf = ({ cookie }: ConsoleSession, at = url) =>
    eventually(async () => (await fetch(`${at}/api/session`, { headers: { cookie } })).status);

  beforeAll(async () => {
    mesh = await TestNode.prepare();
    [, browser] = await Promise.all([mesh.up(), launchBrowser()]);
    [url, page] = [consoleUrlOf(mesh), await browser.context.newPage()];
    owner = await logIn(mesh, { username: 'operator', password: mesh.endpoints.password });
    await call('POST', '/devices/home/fan');
    expect((await call('POST', '/devices/home/fan/label', { location: 'Greenhouse' })).status).toBe(200);
  });

  afterAll(async () => {
    await browser?.close();
    await mesh?.destroy();
  });

  it('invites staff from the Settings page, with a link that a preview does not use up', async () => {
    await page.goto(`${url}/settings`);
    await page.getByLabel('Username').fill('operator');
    await page.getByLabel('Password').fill(mesh.endpoints.password);
    await press('Log in');
    await press('Invite');
    await page.getByLabel('Username').fill('grower');
    await page.getByLabel('Role').selectOption('staff');
    await page.getByLabel('Sees').selectOption('some');
    await page.getByRole('checkbox', { name: 'Greenhouse' }).check();
    await press('Invite');
    const link = await page.locator('dialog pre').innerText();
    await press('Done');
    await page.getByRole('button', { name: 'Withdraw grower' }).waitFor();
    await auditPage(page, 'users');
    expect([(await fetch(link)).status, await accept(link, 'short')]).toEqual([200, 400]);
    await page.goto(link);
    await auditPage(page, 'invitation');
    await page.getByLabel('Choose a password').fill(GROWER.password);
    await page.getByLabel('Stay signed in').check();
    await press('Create my account');
    await page.waitForURL(`${url}/`);
    const session = await (await page.request.get(`${url}/api/session`)).json();
    expect(session).toMatchObject({ username: 'grower', role: 'staff', scope: { locations: ['Greenhouse'] } });
    expect(await accept(link)).toBe(400);
  });

  it("opens a link from another site, and ends a session's streams on every console", async () => {
    const { id, host, port } = mesh.broker(0);
    const gateways = mesh.endpoints.gateways.map(({ id, http }) => ({ id, http }));
    const credentials = consoleCredentials({ siteKey: readSecrets(mesh.dataDir)?.siteKey ?? '' });
    const config = { siteKey: undefined, credentials, brokers: [{ id, host, port }], gateways };
    const second = await startTestConsole({ brokers: [], storeUrl: mesh.endpoints.store.url }, config);
    onTestFinished(() => second.stop());
    const phone = await logIn(mesh, GROWER);
    await expect.poll(() => statusOf(phone, second.url), POLL).toBe(200);
    const streams = await Promise.all(
      [url, second.url].map((at) => fetch(`${at}/api/stream`, { headers: { cookie: phone.cookie } })),
    );
    const ends = Promise.all(streams.map((stream) => stream.text()));
    await page.goto(`data:text/html,<a href="${url}/account">Open</a>`);
    await page.getByRole('link').click();
    await page.getByText('180 days').waitFor();
    await auditPage(page, 'account');
    await press('End');
    for (const text of await ends) expect(text).toContain('event: mesh');
    expect([await statusOf(phone), await statusOf(phone, second.url)]).toEqual([401, 401]);
  });

  it("changes a user's own password, and keeps only this session, the role and the scope", async () => {
    const other = await logIn(mesh, GROWER);
    await press('Change password');
    for (const field of await page.locator('dialog input').all()) await field.fill('cucumbers in June');
    await press('Save');
    await page.getByText('The current password is incorrect.').waitFor();
    await page.getByLabel('Current password').fill(GROWER.password);
    await press('Save');
    await page.getByText('Your password is changed').waitFor();
    await page.getByText('180 days').waitFor();
    expect(await statusOf(other)).toBe(401);
    const next = await logIn(mesh, { ...GROWER, password: 'cucumbers in June' });
    expect((await next.send('GET', '/api/session')).body).toMatchObject({
      role: 'staff',
      scope: { locations: ['Greenhouse'] },
    });
    await next.send('POST', '/logout', {});
    expect(await statusOf(next)).toBe(401);
  });

  it('accepts a link once, and none that is altered, replaced, withdrawn or for a removed user', async () => {
    const [replaced, link, withdrawn, stale] = [
      await invite('a'),
      await invite('a'),
      await invite('b'),
      await invite('c'),
    ];
    await call('DELETE', '/invitations/b');
    await call('POST', '/users', { username: 'c', role: 'reader' });
    await call('DELETE', '/users/c');
    for (const bad of [replaced, withdrawn, stale, link.replace(/a$/, 'operator')]) expect(await accept(bad)).toBe(400);
    expect((await Promise.all([accept(link), accept(link)])).sort()).toEqual([303, 400]);
  });

  it('lets only an operator with an account manage users', async () => {
    const { password } = (await call('POST', '/users', { username: 'deputy', role: 'operator' })).body;
    const deputy = await eventually(() => logIn(mesh, { username: 'deputy', password }));
    const link = await invite('friend', deputy);
    await call('POST', '/users/deputy', { role: 'staff' });
    await expect.poll(async () => (await deputy.send('GET', '/api/session')).body.role, POLL).toBe('staff');
    expect(await accept(link)).toBe(400);
    for (const user of [deputy, await logIn(mesh)])
      expect((await call('POST', '/users/a/password', {}, user)).status).toBe(403);
    expect((await call('POST', '/account/sessions', { username: 'a', sessions: [], isLocal: true })).status).toBe(403);
    expect((await call('DELETE', '/users/operator')).status).toBe(403);
    expect((await call('POST', '/users/operator', { role: 'reader' })).status).toBe(400);
    expect((await call('POST', '/users', { username: 'fan', role: 'reader' })).status).toBe(409);
    const reset = await call('POST', '/users/deputy/password');
    await eventually(() => logIn(mesh, { username: 'deputy', password: reset.body.password }));
    expect(await statusOf(deputy)).toBe(401);
    await call('POST', '/users/deputy', { role: 'operator' });
    expect(await accept(link)).toBe(400);
  });

  it("keeps commands working after the operator's password is changed in the console", async () => {
    const change = { current: mesh.endpoints.password, password: 'a new one for the owner' };
    expect((await owner.send('POST', '/api/account/password', change)).body).toEqual({ missed: [] });
    const { stdout, stderr } = await lattice(
      'user',
      'invite',
      'cook',
      '--device',
      'f*',
      '--data',
      mesh.dataDir,
      '--json',
    );
    expect(stderr).toBe('');
    expect(await accept(JSON.parse(stdout).url)).toBe(303);
  });

  it('recommends `key reset` when an operator is removed', async () => {
    await page.goto('about:blank');
    await page.context().clearCookies();
    await page.goto(`${url}/settings`);
    await page.getByLabel('Username').fill('operator');
    await page.getByLabel('Password').fill(String(readSecrets(mesh.dataDir)?.operator.password));
    await press('Log in');
    await press('Remove deputy');
    expect(await page.getByRole('dialog').innerText()).toContain('lattice key reset');
  });

  it('lists an invitation with its issuer under Tokens and links, and revokes it there', async () => {
    const link = (await mesh.json('user invite visitor')).url;
    const { username, password } = await mesh.json('user add warden --role operator');
    await eventually(() => logIn(mesh, { username, password }));
    await page.goto('about:blank');
    await browser.context.clearCookies();
    await page.goto(`${url}/settings`);
    await page.getByLabel('Username').fill(username);
    await page.getByLabel('Password').fill(password);
    await press('Log in');
    const row = page.getByRole('table', { name: 'Tokens and links' }).getByRole('row', { name: 'visitor' });
    expect(await row.innerText()).toMatch(/user invitation.*operator/s);
    await auditPage(page, 'tokens');
    await row.getByRole('button').click();
    await press('Revoke');
    await row.waitFor({ state: 'detached' });
    expect(await accept(link)).toBe(400);
  });
});
