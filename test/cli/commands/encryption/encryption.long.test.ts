import { existsSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { digests } from '../../../compatibility/format-edits.ts';
import { connectTo } from '../../../compatibility/scenario.ts';
import { scratchFolder } from '../../../core/base/wal/support.ts';
import { filesWith, newKeyFile } from '../../../support/encryption.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { ENTRY, lattice, latticeProcess, run, TestMesh } from '../../../support/mesh.ts';
import { patiently } from '../../../support/patiently.ts';

const MARKER = 'marker-7f3a9c51e2d84b60';
const TIMEOUT_MS = 60_000;
const SMALL = ['--no-demo', '--brokers', '1', '--gateways', '1'];

async function prepared(kind: Pick<typeof TestMesh, 'prepare'> = TestMesh): Promise<TestMesh> {
  const mesh = await kind.prepare();
  onTestFinished(() => mesh.destroy());
  return mesh;
}

/** Puts the MARKER text into a reading, a tag, a retained message, a dead letter, the KV store, a shadow and an artifact. */
async function plant(mesh: TestMesh): Promise<void> {
  const { username, password, store } = mesh.endpoints;
  const { client } = await connectTo(mesh, { username, password });
  await client.publishAsync('mesh/v1/home/pump/state', JSON.stringify({ metrics: { note: MARKER } }), { qos: 1 });
  await client.publishAsync('mesh/v1/home/pump/state', `{${MARKER}`, { qos: 1 });
  await client.publishAsync('notes/one', MARKER, { qos: 1, retain: true });
  await client.endAsync();
  const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}` };
  await fetch(`${store.url}/write?db=${store.db}`, { method: 'POST', headers, body: `other,tag=${MARKER} v=1` });
  const artifact = join(await scratchFolder(), 'firmware');
  writeFileSync(artifact, MARKER);
  await mesh.cli('kv put app/key', MARKER);
  await mesh.cli('shadow set pump note', MARKER);
  await mesh.cli('artifact put firmware', artifact);
  await expectPlanted(mesh, 'dead-letter list');
  await mesh.cli('store compact');
}

async function expectPlanted(mesh: TestMesh, ...more: string[]): Promise<void> {
  const stored = async (): Promise<string> => JSON.stringify(await queryStore(mesh.endpoints, 'SELECT * FROM reading'));
  await eventually(async () => expect(await stored()).toContain(MARKER), TIMEOUT_MS);
  for (const line of ['kv get app/key', 'shadow get pump', ...more]) {
    await patiently(async () => expect(await mesh.cli(line, '--json')).toContain(MARKER), TIMEOUT_MS);
  }
}

async function secretsOf(mesh: TestMesh): Promise<string[]> {
  const { stdout } = await lattice('encryption', 'decrypt', join(mesh.dataDir, 'secrets.json'));
  const { siteKey, consoleToken, operator, reader } = JSON.parse(stdout);
  return [siteKey, consoleToken, operator.password, reader.password, operator.passwordHash, '-----BEGIN PRIVATE KEY'];
}

function expectHidden(folder: string, texts: string[]): void {
  for (const text of [MARKER, ...texts]) expect(filesWith(folder, text), text).toEqual([]);
}

it('hides the marker and the passwords of an `up` folder, which shows them without encryption [full]', {
  timeout: 10 * TIMEOUT_MS,
}, async () => {
  const mesh = await prepared();
  await mesh.up(...SMALL);
  await plant(mesh);
  await mesh.interrupt();
  const secrets = await secretsOf(mesh);
  const holders = filesWith(mesh.dataDir, MARKER).join('\n');
  const places = ['journal/', 'broker-1/checkpoint', 'buffer/', 'dead-letters/', 'consensus/', 'state/', 'artifacts/'];
  for (const place of [...places, 'store/log/', 'store/chunks/', 'catalogue.db']) expect(holders).toContain(place);
  for (const secret of secrets) expect(filesWith(mesh.dataDir, secret), secret).not.toEqual([]);

  const key = join(await scratchFolder(), 'key');
  expect((await lattice('encryption', 'generate-key', key)).code).toBe(0);
  expect(statSync(key).mode & 0o777).toBe(0o600);
  expect((await lattice('encryption', 'generate-key', key)).code).toBe(4);
  await mesh.up('--no-demo', '--encryption-key-file', key);
  await expectPlanted(mesh, 'dead-letter list');
  await mesh.cli('device add kitchen');
  await mesh.interrupt();
  expectHidden(mesh.dataDir, secrets);

  const before = digests(mesh.dataDir);
  const up = ['up', '--data', mesh.dataDir, '--port-base', String(mesh.portBase)];
  const refusal = (code: string): object => ({ code: 4, stderr: expect.stringContaining(code) });
  expect(await lattice(...up, '--encryption-key-file', newKeyFile())).toMatchObject(refusal('ENCRYPTION_KEY_WRONG'));
  renameSync(key, `${key}.moved`);
  expect(await lattice(...up)).toMatchObject(refusal('ENCRYPTION_KEY_MISSING'));
  for (const args of [['status'], ['device', 'add', 'hall'], ['store', 'check'], ['backup', `${key}.backup`]]) {
    expect(await latticeProcess(...args, '--data', mesh.dataDir), args[0]).toMatchObject(
      refusal('ENCRYPTION_KEY_MISSING'),
    );
  }
  expect(digests(mesh.dataDir)).toEqual(before);
  const env = { ...process.env, LATTICE_ENCRYPTION_KEY_FILE: `${key}.moved` };
  const offline = await run(process.execPath, [ENTRY, 'store', 'export', '--data', mesh.dataDir], '', { env });
  expect(offline.stdout).toContain(MARKER);
});

it('encrypts a node from its first start, a joining node with its own key, and backups', {
  timeout: 10 * TIMEOUT_MS,
}, async () => {
  const [node, second, restored] = [await prepared(TestNode), await prepared(TestNode), await prepared()];
  // Runs the node as a separate process, which has to find the key itself and pass it to its threads.
  restored.command = 'serve';
  const [key, backupKey, folder] = [newKeyFile(), newKeyFile(), await scratchFolder()];
  await node.up('--encryption-key-file', key);
  await plant(node);
  const secrets = await secretsOf(node);

  const [local, remote, plain] = [join(folder, 'local'), join(folder, 'remote'), join(folder, 'plain')];
  expect(await node.json('backup', local)).toMatchObject({ encrypted: true });
  expect(await node.json('backup', plain, '--unencrypted')).toMatchObject({ encrypted: false });
  const env = { ...process.env, XDG_CONFIG_HOME: folder, LATTICE_PASSWORD: node.endpoints.password };
  for (const args of [
    ['login', node.endpoints.gateways[0]!.http],
    ['backup', remote, '--encryption-key-file', backupKey],
    ['backup', join(folder, 'default')],
  ]) {
    expect(await run(process.execPath, [ENTRY, ...args], '', { env })).toMatchObject({ code: 0 });
  }

  // From another machine, the recovery key stands in for the node's key.
  expect(readFileSync(join(folder, 'default'), 'latin1')).toMatch(/^LATTENC/);
  const { recoveryKey } = await node.json('backups --sheet');
  const args = [ENTRY, 'restore', join(folder, 'default'), '--recovery-key', '--data', restored.dataDir];
  expect((await run(process.execPath, args, recoveryKey)).stderr).toContain('The original data folder was encrypted');

  const { token } = await node.json('token create');
  await second.up('--join', token, '--encryption-key-file', newKeyFile());
  await expectPlanted(second);
  await Promise.all([second.interrupt(), node.interrupt()]);
  expectHidden(node.dataDir, secrets);
  expectHidden(second.dataDir, secrets);

  const restore = async (file: string, ...args: string[]): Promise<string> =>
    (await latticeProcess('restore', file, '--data', restored.dataDir, ...args)).stderr;
  expect(await restore(plain, '--dry-run')).toBe('');
  expect(await restore(local, '--dry-run', '--encryption-key-file', key)).toBe('');
  expect(await restore(remote)).toContain('ENCRYPTION_KEY_MISSING');
  expect(await restore(remote, '--encryption-key-file', key)).toContain('ENCRYPTION_KEY_WRONG');
  writeFileSync(local, readFileSync(local).subarray(0, -1));
  expect(await restore(local, '--encryption-key-file', key)).toContain('BACKUP_DAMAGED');
  expect(existsSync(join(restored.dataDir, 'secrets.json'))).toBe(false);
  expect(await restore(remote, '--encryption-key-file', backupKey)).toBe('');
  expectHidden(restored.dataDir, secrets);
  await restored.up();
  await expectPlanted(restored);
});
