import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { isEncrypted } from '../../../../core/base/files/index.ts';
import { loadEndpoints } from '../../../../core/site/local-mesh/index.ts';
import { writeArchive } from '../../../../server/backup/archive.ts';
import { type ConsoleSession, consoleUrlOf, logIn } from '../../../dashboards/support/session.ts';
import { newKeyFile } from '../../../support/encryption.ts';
import { ENTRY } from '../../../support/entry.ts';
import { TestCommand, TestNode } from '../../../support/in-process/index.ts';

const POLL = { timeout: 300_000, interval: 100 };
const confirm = { revokeSites: [], disconnectHub: false };
const drive = mkdtempSync(join(tmpdir(), 'lattice-drive-'));
const { argv } = process;
let hub: TestNode;

const post = (session: ConsoleSession, path: string, body: object) => session.send('POST', `/api/gateway${path}`, body);
const refused = (text: string) => ({ status: 403, body: { message: expect.stringContaining(text) } });

async function install(...args: string[]) {
  const node = await TestNode.start(...args);
  onTestFinished(() => node.destroy());
  const session = await logIn(node);
  const start = async (body: object) =>
    expect(
      await post(session, '/restore', { password: node.endpoints.password, source: drive, ...body }),
    ).toMatchObject({ status: 200 });
  const outcome = () =>
    vi.waitFor(async () => {
      const { status, body } = await session.send('GET', '/api/gateway/restore');
      if (status === 401 && loadEndpoints(node.dataDir)) return 'restored';
      expect([status, body.progress]).toEqual([200, undefined]);
      return body;
    }, POLL);
  return { node, start, outcome, restore: (body: object) => start(body).then(outcome) };
}

beforeAll(async () => {
  // The node starts its child processes from the script in `process.argv[1]`.
  process.argv = argv.with(1, ENTRY);
  hub = await TestNode.start('--site', 'farm');
  const shop = await TestNode.start();
  await shop.cli('hub connect', (await hub.json('hub invite shop')).token);
  await shop.cli('backup --unencrypted', join(drive, 'shop.backup')).finally(() => shop.destroy());
  await hub.cli('backup --unencrypted --snapshot', join(drive, 'hub'));
});

afterAll(async () => {
  process.argv = argv;
  await hub?.destroy();
  rmSync(drive, { recursive: true });
});

it("needs an operator's password again, and audits and limits the guesses", async () => {
  const { password } = hub.endpoints;
  const [link, staff] = [await logIn(hub), await logIn(hub, await hub.json('user add grower --role staff'))];
  const ada = await hub.json('user add ada --role operator');
  for (const [path, body] of Object.entries({
    '/backups/download': {},
    '/backups/sheet': {},
    '/restore': {},
    '/restore/upload': { bytes: 1 },
  })) {
    expect(await post(link, path, body)).toMatchObject(refused('password is not'));
    expect(await post(staff, path, { ...body, password })).toMatchObject({ status: 403 });
  }
  const { ticket } = (await post(await logIn(hub, ada), '/backups/download', { password: ada.password })).body;
  expect(ticket).toBeDefined();
  expect(await link.send('GET', `/api/gateway/backups/download?ticket=${ticket}`)).toMatchObject(refused('expired'));
  expect(await post(link, '/restore/upload/part', { ticket, offset: 0, data: '' })).toMatchObject(refused('ended'));
  let guesses = 0;
  await expect
    .poll(async () => (await post(link, '/restore', { password: `guess-${guesses++}` })).status, POLL)
    .toBe(429);
  const log = JSON.stringify(await link.send('GET', '/api/gateway/v1/coordination/range?prefix=lattice/ledger/'));
  expect(log).toContain('restore.start.failed');
  expect(log).not.toContain('guess-');
});

it('lets no session send backups to a server, or choose their key, without the password', async () => {
  const session = await logIn(hub, await hub.json('user add night-shift --role operator'));
  const remote = { type: 'webdav', url: consoleUrlOf(hub), user: 'backup', password: 'secret' };
  for (const body of [{ remote }, { newKey: true }, { resume: true }])
    expect(await post(session, '/backups', body)).toMatchObject(refused('password is not'));
});

it.each([
  ['file', ''],
  ['snapshot', '&format=snapshot'],
])('downloads a %s that the command line opens with the recovery key, which stays the same', async (format, query) => {
  const { username, password } = hub.endpoints;
  const session = await logIn(hub, { username, password });
  const { recoveryKey } = (await post(session, '/backups/download', { password })).body;
  const { ticket } = (await post(session, '/backups/download', { password })).body;
  const response = await fetch(`${consoleUrlOf(hub)}/api/gateway/backups/download?ticket=${ticket}${query}`, {
    headers: { cookie: session.cookie },
  });
  const file = join(drive, 'download');
  writeFileSync(file, await response.bytes());
  const verify = (...args: string[]) =>
    new TestCommand(['restore', file, '--dry-run', ...args], `${recoveryKey}\n`).ended;
  expect((await verify()).stderr).toContain('--recovery-key');
  expect((await verify('--recovery-key')).stdout).toContain('intact');
  const { snapshot } = JSON.parse((await verify('--recovery-key', '--json')).stdout);
  expect(snapshot).toBe(format === 'snapshot' ? 1 : undefined);
  expect((await session.send('GET', '/api/gateway/backups/download/state')).body.problem).toBe('');
  expect(await post(session, '/restore', { password, source: file, recoveryKey, confirm })).toMatchObject(
    refused('This site is kept'),
  );
});

it("finds the backups on a drive, and applies a hub's choice", async () => {
  const { node, restore } = await install();
  const { found, backup } = await restore({});
  expect(found.map(({ source }: { source: string }) => source)).toEqual([
    join(drive, 'hub'),
    join(drive, 'shop.backup'),
  ]);
  expect(backup).toMatchObject({ site: 'farm', hubSites: ['shop'] });
  expect(await restore({ source: found[0].source, confirm: { ...confirm, revokeSites: ['shop'] } })).toBe('restored');
  expect((await new TestCommand(['hub', 'sites', '--data', node.dataDir]).ended).stdout).toMatch(/shop.*revoked/);
});

it('keeps the empty site if a backup is damaged or cannot run here, and then restores a trial copy [full]', async () => {
  const { node, restore } = await install('--site', 'home');
  const source = join(drive, 'shop.backup');
  writeFileSync(join(drive, 'short'), readFileSync(source).subarray(0, -20));
  expect((await restore({ source: join(drive, 'short'), confirm })).problem).toContain('damaged');
  expect((await restore({ source: join(drive, 'hub'), confirm })).problem).toContain('holds the site farm');
  hub.configure({ tls: { certFile: 'own.crt', keyFile: 'own.key' } });
  await hub.cli('backup --unencrypted', join(drive, 'own-certificate'));
  expect((await restore({ source: join(drive, 'own-certificate'), confirm })).problem).toContain('names a path');
  expect(await restore({ source, confirm: { ...confirm, disconnectHub: true } })).toBe('restored');
  await node.cli('backup --unencrypted', join(drive, 'trial'));
  expect(await node.json('restore --dry-run', join(drive, 'trial'))).not.toHaveProperty('hasHub');
});

it('keeps a site that came into use during the restore', async () => {
  const { node, start, outcome } = await install();
  // The restore blocks on this pipe while it verifies the backup, and then reads the file that has replaced the pipe.
  const [source, backup] = [join(drive, 'pipe'), join(drive, 'copy')];
  execFileSync('mkfifo', [source]);
  copyFileSync(join(drive, 'shop.backup'), backup);
  await start({ source, confirm });
  await node.cli('device add pump');
  const pipe = await open(source, 'w');
  renameSync(backup, source);
  await pipe.writeFile(readFileSync(source)).finally(() => pipe.close());
  expect((await outcome()).problem).toContain('This site is kept');
});

it('keeps an encrypted site encrypted, with a key file or with the key of the installation', async () => {
  const [original, newKey] = [(await install('--encryption-key-file', newKeyFile())).node, newKeyFile()];
  const [source, { recoveryKey }] = [join(drive, 'encrypted'), await original.json('backups --sheet')];
  const session = await logIn(original);
  const { ticket } = (await post(session, '/backups/download', { password: original.endpoints.password })).body;
  const url = `${consoleUrlOf(original)}/api/gateway/backups/download?ticket=${ticket}&format=snapshot`;
  writeFileSync(source, await (await fetch(url, { headers: { cookie: session.cookie } })).bytes());

  const plain = await install();
  expect((await plain.restore({ source, recoveryKey })).backup).toMatchObject({ needsKeyFile: true });
  expect((await plain.restore({ source, recoveryKey, confirm })).problem).toContain('was encrypted');
  expect(await plain.restore({ source, recoveryKey, keyFile: newKey, confirm })).toBe('restored');
  const encrypted = await install('--encryption-key-file', newKey);
  expect(await encrypted.restore({ source, recoveryKey, confirm })).toBe('restored');
  for (const { dataDir } of [plain.node, encrypted.node]) {
    expect(isEncrypted(readFileSync(join(dataDir, 'secrets.json')))).toBe(true);
    expect(loadEndpoints(dataDir).password).toBe(original.endpoints.password);
  }
});

it('calls a file incomplete that lacks queued readings', async () => {
  const [file, missing] = [join(drive, 'incomplete'), ['5 queued readings']];
  await writeArchive(file, Readable.from([{ type: 'site', site: 'farm', createdAt: '', missing }]));
  expect(await hub.json('restore --unverified', file)).toMatchObject({ missing });
  expect((await new TestCommand(['restore', file, '--dry-run']).ended).stdout).toContain('is incomplete');
});

it('respects admin.localOnly', async () => {
  const node = await TestNode.prepare();
  onTestFinished(() => node.destroy());
  node.configure({ gateway: { admin: { localOnly: true } } });
  await node.up();
  // Once a public URL is set, the console treats every browser as remote, so `localOnly` refuses even this test's loopback requests.
  await node.cli('site set --public-url', consoleUrlOf(node));
  const [session, { password }] = [await logIn(node), node.endpoints];
  for (const path of ['/backups/download', '/restore'])
    await expect.poll(() => post(session, path, { password }), POLL).toMatchObject(refused('localOnly'));
});
