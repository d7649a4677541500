import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { whyNotEmpty } from '../../../cli/offline/restore/empty-site.ts';
import { startRcloneServer } from '../../support/backup-servers.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { lattice, TestMesh } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { auditPage } from '../support/page-audit.ts';
import { type ConsoleSession, consoleUrlOf, logIn, loginLinkOf } from '../support/session.ts';

const POLL = { timeout: 60_000, interval: 100 };
/** A backup runs at a low priority, so a busy machine delays it more than anything else. */
const BACKUP = { timeout: 300_000, interval: 500 };
const OWNER = { username: 'owner', password: 'tomatoes in May' };

describeWithPeers("a new site's checklist and the recovery code", ['chromium', 'rclone'], () => {
  let node: TestMesh;
  let browser: Browser;
  let page: Page;
  let operator: ConsoleSession;
  let printed: string;

  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  const ticked = (label: string) => page.locator('#setup [data-done=true]', { hasText: label }).waitFor();
  const call = (method: string, path: string, body?: object, user = operator) =>
    user.send(method, `/api/gateway${path}`, body);
  const isShownTo = async (user: ConsoleSession) =>
    (await call('GET', '/account/units', undefined, user)).body.hasChecklist === true;
  const run = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await lattice(...args, '--data', node.dataDir);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const recover = async (code: string, password = 'a good password') => {
    const body = new URLSearchParams({ code, password });
    return (await fetch(`${consoleUrlOf(node)}/login/recover`, { method: 'POST', body, redirect: 'manual' })).status;
  };

  beforeAll(async () => {
    // A scheduled backup needs a node with its own process.
    node = Object.assign(await TestMesh.prepare(), { command: 'serve' });
    [, browser] = await Promise.all([node.up(), launchBrowser({ timezoneId: 'America/Chicago' })]);
    page = await browser.context.newPage();
    await page.setViewportSize({ width: 360, height: 800 });
    operator = await logIn(node, { username: 'operator', password: node.endpoints.password });
  });

  afterAll(async () => {
    await browser?.close();
    await node?.destroy();
  });

  it('gives the login link and a reader neither a user nor a code', async () => {
    const [link, reader] = [await logIn(node), await logIn(node, node.endpoints.reader)];
    const { password } = node.endpoints;
    await expect.poll(() => isShownTo(link), POLL).toBe(true);
    expect(await isShownTo(reader)).toBe(false);
    const responses = [
      await link.send('POST', '/api/account/own', OWNER),
      await call('POST', '/account/own', { ...OWNER, current: 'a wrong password' }, link),
      await call('POST', '/account/own', OWNER, reader),
      await reader.send('POST', '/api/account/own', { ...OWNER, current: password }),
      await call('POST', '/account/recovery-code', { password }, link),
      await call('POST', '/account/recovery-code', { password }, reader),
      await call('POST', '/account/recovery-code', {}),
      await call('POST', '/account/recover', { code: 'A', password }, reader),
      await call('POST', '/settings/checklist', { isShown: false }, reader),
    ];
    expect(responses.map(({ status }) => status)).toEqual(responses.map(() => 403));
    expect((await operator.send('POST', '/api/account/own', { ...OWNER, username: 'reader' })).status).toBe(409);
  });

  it("creates an own login with the printed password, and takes the browser's zone", async () => {
    await page.goto(loginLinkOf(node));
    await page.getByText('America/Chicago, °F').waitFor();
    expect(await page.locator('#setup [data-done=true]').count()).toBe(0);
    await auditPage(page, 'checklist');
    await press('Create login');
    await page.getByLabel('Printed password').fill(node.endpoints.password);
    await page.getByLabel('New password').fill(OWNER.password);
    await auditPage(page, 'own login');
    await press('Create and log in');
    await page.getByTitle('owner (operator)').waitFor({ state: 'attached' });
    await ticked('Your own login');
    await press('Connect phone');
    await page.getByRole('dialog', { name: 'Your phone' }).press('Escape');
    await press('Connect device');
    await page.getByRole('dialog', { name: 'Add a device' }).press('Escape');
    await press('Use these');
    await ticked('Time zone and units');
    expect((await call('GET', '/settings')).body.saved).toEqual({ timeZone: 'America/Chicago', units: 'us' });
  });

  it('offers a restore, which the first two steps do not rule out', async () => {
    await expect.poll(() => whyNotEmpty(node.dataDir), POLL).toBeUndefined();
    await page.getByRole('link', { name: 'Restore its backup' }).click();
    await page.getByRole('dialog', { name: 'Restore a backup' }).waitFor();
    await page.goto(consoleUrlOf(node));
  });

  it('is dismissed for the whole site, and then makes no request', async () => {
    await press('Dismiss');
    await page.locator('#setup').waitFor({ state: 'detached' });
    await expect.poll(() => isShownTo(operator), POLL).toBe(false);
    const urls: string[] = [];
    page.on('request', (request) => urls.push(request.url()));
    await Promise.all([page.waitForResponse(/gateway\/backups/), page.reload()]);
    expect(urls.filter((url) => url.includes('checklist'))).toEqual([]);
    expect(await run('site', 'checklist', '--show')).toMatch(/Your own login +yes.*Your phone +no.*Home shows/s);
    await expect.poll(() => isShownTo(operator), POLL).toBe(true);
  });

  it('ticks what commands did, and ends for good after the last step', async () => {
    await run('pub', 'mesh/v1/home/freezer/state', '{"temperature":-20}');
    await run('alert', 'add', 'unheard', '--when', 'temperature > 90 °F');
    expect((await call('POST', '/settings/checklist', {})).body.done.alarm).toBe(false);
    const webhook = ['--webhook', `${consoleUrlOf(node)}/health`];
    await run('alert', 'contact', 'add', 'me', ...webhook);
    await run('alert', 'add', 'warm', '--when', 'temperature > 90 °F', ...webhook);
    await page.reload();
    await press('Choose where');
    await press('Save');
    const isOffDisk = async () => (await call('GET', '/backups')).body.backups?.last?.isOffDisk;
    await expect.poll(isOffDisk, BACKUP).toBe(false);
    expect(await run('site', 'checklist')).toMatch(/another disk +no.*A heartbeat +no/s);
    const { login: remote } = await startRcloneServer('webdav');
    expect((await call('POST', '/backups', { remote, password: node.endpoints.password })).status).toBe(200);
    expect((await call('POST', '/backups/sheet', { password: node.endpoints.password })).status).toBe(200);
    await press('Set heartbeat');
    await page.getByLabel('URL').fill(`${consoleUrlOf(node)}/health`);
    await auditPage(page, 'heartbeat');
    await press('Save');
    await expect.poll(isOffDisk, BACKUP).toBe(true);
    for (const label of ['Your phone', 'A first device', 'A first alarm', 'A heartbeat', 'A backup'])
      await ticked(label);
    expect(await page.getByRole('link', { name: 'Restore its backup' }).count()).toBe(0);
    await press('Get code');
    await page.getByLabel('Your password').fill(OWNER.password);
    await press('Continue');
    await ticked('A recovery code');
    printed = await page.locator('dialog dd').last().innerText();
    await auditPage(page, 'recovery code');
    await press('Close');
    await page.locator('#setup').waitFor({ state: 'detached' });
    await call('DELETE', '/alerts/rules/warm', {});
    await run('alert', 'edit', 'unheard', '--contact', 'nobody');
    expect((await call('POST', '/settings/checklist', {})).body).toMatchObject({
      isShown: false,
      done: { alarm: false },
    });
  });

  it('is not shown on a site that has devices before Home is opened, as after an upgrade', async () => {
    const old = await TestNode.start();
    onTestFinished(() => old.destroy());
    const link = await logIn(old);
    await expect.poll(() => isShownTo(link), POLL).toBe(true);
    await lattice('pub', 'mesh/v1/home/freezer/state', '{"temperature":-20}', '--data', old.dataDir);
    await expect.poll(() => isShownTo(link), POLL).toBe(false);
  });

  it('replaces a forgotten password once, and ends the old sessions', async () => {
    const old = await logIn(node, OWNER);
    expect(await recover(printed, 'short')).toBe(400);
    await browser.context.clearCookies();
    await page.close();
    page = await browser.context.newPage();
    await page.goto(consoleUrlOf(node));
    await page.getByText('Forgot your password?').click();
    await page.getByRole('link', { name: 'Use your recovery code' }).click();
    await page.getByLabel('Recovery code').fill(printed.toLowerCase());
    await page.getByLabel('New password').fill('cucumbers in June');
    await auditPage(page, 'recover');
    await press('Set password and log in');
    await page.getByText('owner · Operator').waitFor();
    await page.getByText('You have no valid code').waitFor();
    await auditPage(page, 'recovered');
    expect((await eventually(() => old.send('GET', '/api/session'))).status).toBe(401);
    await logIn(node, { ...OWNER, password: 'cucumbers in June' });
    expect(await recover(printed)).toBe(400);
    const audit = (await call('GET', '/v1/coordination/ledger')).body;
    for (const act of ['user.recovery-code', 'user.recover']) expect(audit).toContain(`"${act}"`);
    expect(audit).not.toContain(printed);
  });

  it('admits one of two simultaneous uses, keeps commands working, and limits attempts', async () => {
    const { code } = JSON.parse(await run('user', 'recovery-code', '--json'));
    expect((await Promise.all([recover(code), recover(code)])).sort()).toEqual([303, 400]);
    await eventually(() => run('site', 'checklist'));
    await expect.poll(() => recover('WRONG'), POLL).toBe(429);
  });
});
