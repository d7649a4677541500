import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, rmSync } from 'node:fs';
import { type AddressInfo, createConnection, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { STAGING_FOLDER } from '../../../cli/offline/data-folder/staged-site.ts';
import { callGateways, gatewayRequest } from '../../../core/clients/gateway-client/index.ts';
import type { RemoteLogin } from '../../../core/operations/backup-remote.ts';
import { BACKUPS } from '../../../core/operations/backups.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import { openRemote, readRecoveryKey } from '../../../gateway/jobs/backups/index.ts';
import { connect, kill, mqttLogin } from '../../server/served-node.ts';
import { startRcloneServer, startS3Server } from '../../support/backup-servers.ts';
import { ENTRY, TestMesh } from '../../support/mesh.ts';
import { describeWithPeers, hasCondaPeer } from '../../support/peers.ts';
import { type Browser, launchBrowser } from '../support/browser.ts';
import { auditPage } from '../support/page-audit.ts';
import { consoleUrlOf, loginLinkOf } from '../support/session.ts';

const POLL = { timeout: 90_000, interval: 100 };
const DAY_MS = 86_400_000;

/** The tests share one site. Each wipes it, as if its SD card had died, and restores it. */
describeWithPeers('an owner with a phone', ['chromium', 'rclone'], () => {
  let node: TestMesh;
  let browser: Browser;
  let page: Page;
  let device: { username: string; password: string };
  let ageDays = 40;
  const text = () => page.locator('body').innerText();
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
  const field = (label: string) => page.getByLabel(label, { exact: true });
  const fill = async (values: Record<string, string>) => {
    for (const [label, value] of Object.entries(values)) await field(label).fill(value);
  };
  const confirm = () => fill({ 'Your password': node.endpoints.password }).then(() => click('Continue'));
  const openBackups = () => page.goto(`${consoleUrlOf(node)}/settings`);
  const lineOf = (sheet: string, label: string) => new RegExp(`^${label}\n(.+)`, 'm').exec(sheet)?.[1] as string;
  const contents = async () => ({
    readings: await queryStore(node.endpoints, 'SELECT * FROM reading GROUP BY *'),
    rules: await node.json('alert list'),
    users: await node.json('user list'),
    prices: await node.json('price list'),
  });

  async function addHistory(): Promise<void> {
    const fromMs = Date.now() - ageDays++ * DAY_MS;
    const lines = Array.from(
      { length: 500 },
      (_, at) => `reading,site=farm,device=tank level=${at} ${fromMs + at * 60_000}`,
    );
    const request = { account: node.endpoints, method: 'POST', body: Buffer.from(lines.join('\n')) };
    expect((await gatewayRequest(`${node.endpoints.store.url}/write?db=lattice&precision=ms`, request)).ok).toBe(true);
  }

  async function printed(): Promise<string> {
    await page.getByRole('button', { name: 'Print', exact: true }).waitFor();

    await page.emulateMedia({ media: 'print' });
    const sheet = await text();
    await page.emulateMedia({ media: null });
    expect(sheet).not.toContain('Time zone');
    return sheet;
  }

  /** Wipes the site, installs Lattice again, and restores a backup in the console. `choose` selects the backup on the restore page. */
  async function survive(choose: () => Promise<void>): Promise<void> {
    const [before, old] = [await contents(), node.endpoints];
    const client = await connect(node, device, { reconnectPeriod: 4_000, reconnectOnConnackError: true });
    onTestFinished(() => client.endAsync(true));
    await page.goto('about:blank');
    await kill(node);
    rmSync(node.dataDir, { recursive: true });
    await node.up();
    expect(await mqttLogin(node, device)).not.toBe(0);
    await page.goto(loginLinkOf(node));
    await page.getByRole('link', { name: 'Restore a backup' }).click();
    await choose();
    await confirm();
    await expect.poll(text, POLL).toContain('The site farm, as of');
    await field('Restore it as').selectOption('real');
    await click('Restore');
    await expect.poll(text, POLL).toContain('Stay signed in');
    await fill({ Username: old.username, Password: old.password });
    await click('Log in');
    await expect.poll(text, POLL).toContain('Resume backups');
    node.endpoints = old;
    await expect.poll(contents, POLL).toEqual(before);
    expect(existsSync(join(node.dataDir, STAGING_FOLDER))).toBe(false);
    await expect.poll(() => client.connected, POLL).toBe(true);
    await client.publishAsync('mesh/v1/farm/pump/state', JSON.stringify({ flow: ageDays++ }), { qos: 1 });
    await expect.poll(async () => (await contents()).readings, POLL).not.toEqual(before.readings);
  }

  async function surviveWith(login: RemoteLogin, form: Record<string, string>): Promise<void> {
    await openBackups();
    await page.getByRole('button', { name: /^(Set up|Change) backups/ }).click();
    await field('Back up to').selectOption(login.type);
    // Schedules the backup 12 hours away, so that it is not due again during the test.
    await fill({ ...form, Schedule: `${(new Date().getHours() + 12) % 24}:00` });
    await fill({ 'Your password': node.endpoints.password });
    await click('Save');
    const sheet = await printed();
    const typed = Object.fromEntries(
      ['Address', 'Server password', 'Recovery key'].map((label) => [label, lineOf(sheet, label)]),
    );
    const [address = '', password, key = ''] = Object.values(typed);
    await click('Close');
    await expect.poll(text, POLL).toContain(`Where it is\n${address}`);

    const target = await openRemote(login, readRecoveryKey(key));
    onTestFinished(target.close);
    const first = await target.list();
    const backUp = (to = address) => {
      const child = spawn(process.execPath, [ENTRY, 'backup', '--snapshot', to, '--data', node.dataDir]);
      child.stdin.end(`${password}\n${key}\n`);
      return { child, exited: once(child, 'exit') };
    };
    await addHistory();
    // Interrupts a backup: this proxy to the backup server kills the `lattice backup` process when it starts to upload its second data
    // file.
    let files = 0;
    const relay = createServer((socket) => {
      socket.on('data', (bytes) => {
        if (/PUT \S+\.data/.test(String(bytes)) && ++files === 2) killed.child.kill('SIGKILL');
      });
      pipeline(socket, createConnection(Number(new URL(address).port), '127.0.0.1'), socket, () => {});
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    const killed = backUp(address.replace(/:\d+/, `:${(relay.address() as AddressInfo).port}`));
    expect(await killed.exited.finally(() => relay.close())).toEqual([null, 'SIGKILL']);
    for (const name of [...first.keys()].filter((each) => each.endsWith('.data'))) {
      const bytes = (await target.read(name)) as Buffer;
      await target.write(name, bytes.fill(bytes.readUint8(20) ^ 1, 20, 21));
    }
    expect(await backUp().exited).toEqual([0, null]);
    await survive(() => fill(typed));
  }

  beforeAll(async () => {
    node = Object.assign(await TestMesh.prepare(), { command: 'serve' });
    [, browser] = await Promise.all([node.up('--site', 'farm'), launchBrowser()]);
    page = await browser.context.newPage();
    await page.setViewportSize({ width: 390, height: 780 });
    device = await node.json('device add pump');
    await node.cli('alert add frost --when', 'any temperature < 2');
    await node.cli('user add grower --role staff');
    await node.cli('price set electricity 0.30 --currency EUR --from 2026-01-01');
    await addHistory();
    await page.goto(loginLinkOf(node));
  });

  afterAll(async () => {
    await browser?.close();
    await node?.destroy();
  });

  it('is told on Home that a month of readings has no copy', async () => {
    await page.getByRole('link', { name: /no recent backup/ }).click();
    await expect.poll(text, POLL).toContain('backups/automatic');
  });

  it('restores from `rclone serve` with the sheet alone, after a kill and flipped bits', async () => {
    const { login, port } = await startRcloneServer('webdav');
    await surviveWith(login, { Address: `http://127.0.0.1:${port}/`, User: login.user, Password: login.password });
  });

  it('previews and brings back deleted readings from the scheduled server', async () => {
    const { login, port } = await startRcloneServer('webdav');
    await callGateways(node.endpoints, BACKUPS.set, { body: { remote: login } });
    await node.cli('backups --sheet');
    const lastFile = async () => (await callGateways(node.endpoints, BACKUPS.get)).backups?.last?.file;
    await expect.poll(lastFile, POLL).toContain(`:${port}`);
    const before = await contents();
    await node.cli('data delete --device tank --yes');
    await openBackups();
    await click('Bring back readings');
    await field('What is missing').selectOption('deletion');
    await fill({ Device: 'tank', From: '2020-01-01T00:00' });
    await click('Preview');
    await expect.poll(text, POLL).toContain('00 readings can be brought back');
    await auditPage(page, 'bring back readings');
    expect(await contents()).not.toEqual(before);
    await click('Bring them back');
    await expect.poll(text, POLL).toContain('00 readings are back');
    expect(await contents()).toEqual(before);
    await click('Done');
  });

  it.runIf(hasCondaPeer('weed'))('does so from an S3 server', async () => {
    const { login, port } = await startS3Server();
    const place = { Endpoint: `http://127.0.0.1:${port}`, Bucket: 'backups', Folder: 'farm' };
    await surviveWith(login, { ...place, 'Access key ID': login.user, 'Secret access key': login.password });
  });

  it('downloads an encrypted file, and uploads it in parts', async () => {
    const client = await connect(node, node.endpoints);
    for (let at = 0; at < 8; at++)
      await client.publishAsync(`photos/${at}`, randomBytes(120_000), { qos: 1, retain: true });
    await client.endAsync();
    await openBackups();
    await click('Download a backup');
    await confirm();
    const key = lineOf(await printed(), 'Recovery key');
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: 'Download' }).click(),
    ]);
    const file = await download.path();
    await survive(async () => {
      await field('Restore from').selectOption('file');
      await field('File').setInputFiles(file);
      await confirm();
      await expect.poll(text, POLL).toContain('is encrypted');
      await fill({ 'Recovery key': key });
    });
  });
});
