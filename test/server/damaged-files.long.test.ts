import { existsSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { accountTopic, loadOrCreateSigningKey } from '../../core/auth/index.ts';
import { type CachedMessages, readAccountCache, readRetained } from '../../core/site/accounts/index.ts';
import { KillableNode } from '../integration/killable-node.ts';
import { eventually } from '../support/eventually.ts';
import { lattice } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { connect, httpLogins, json, kill, type Login, mqttLogin, storedLevels } from './served-node.ts';

const SESSION = { clientId: 'logger', clean: false };
const ACCOUNT_CACHES = ['broker-1', 'gateway-1', 'store', 'console', 'node'].map((part) => `${part}/accounts.json`);
const OWN_FILES = [
  'secrets.json',
  'layout.json',
  'network.json',
  'settings.yaml',
  'operator.key',
  'broker-1/incarnation',
];
const NODE_FILES = ['node.json', 'ca.crt', 'ca.key', 'node.crt', 'node.key', 'server.pem', 'server-rsa.pem'].map(
  (name) => `node/${name}`,
);

let node: KillableNode;
let valid: { tank: Login; ada: Login };
let revoked: { plug: Login; tank: Login; reader: Login };
const levels: number[] = [];
const at = (name: string): string => join(node.dataDir, name);
const soon = (check: () => Promise<void>) => eventually(check, 60_000, 200);
const segments = (): string[] =>
  readdirSync(at('broker-1/journal'))
    .filter((name) => name.endsWith('.log'))
    .sort();

/** Flips one bit just after `text`, or else in the middle of the file. */
function flip(name: string, text?: string): void {
  const bytes = readFileSync(at(name));
  const offset = text === undefined ? bytes.length >> 1 : bytes.indexOf(text) + text.length;
  writeFileSync(at(name), bytes.fill(bytes.readUInt8(offset) ^ 1, offset, offset + 1));
}

async function publishReading(): Promise<void> {
  const client = await connect(node, valid.tank);
  await client.publishAsync('mesh/v1/home/tank/state', `{"level":${levels.length}}`, { qos: 1 });
  levels.push(levels.length);
  await client.endAsync();
}

async function expectAccess(): Promise<void> {
  for (const login of Object.values(revoked)) expect(await mqttLogin(node, login), login.username).toBe(4);
  expect(await httpLogins(node, revoked.reader)).toEqual([401, 401, 401, 401]);
  for (const login of Object.values(valid)) expect(await mqttLogin(node, login), login.username).toBe(0);
  expect(await httpLogins(node, valid.ada)).toEqual([200, 200, 200, 200]);
}

async function expectStatus(code: number, text: string): Promise<void> {
  await patiently(async () => {
    const status = await lattice('status', '--data', node.dataDir);
    expect([status.code, status.stdout]).toEqual([code, expect.stringContaining(text)]);
  });
}

beforeAll(async () => {
  node = await KillableNode.prepare();
  node.configure({ broker: { journal: { bytesMax: 4 * 1024 * 1024, segmentBytes: 64 * 1024 } } });
  await node.up();
  const reader = node.endpoints.reader as Login;
  const [plug, tank, ada] = await Promise.all(
    ['device add plug', 'device add tank', 'user add ada --role reader'].map((line) => json(node, line)),
  );
  const [rotated] = await Promise.all(
    ['device rotate tank', 'device remove plug --yes', 'user remove reader --yes'].map((line) => json(node, line)),
  );
  // Only a command that signs its own audit entry creates this key.
  await loadOrCreateSigningKey(at('operator.key'));
  valid = { tank: rotated as Login, ada: ada as Login };
  revoked = { plug: plug as Login, tank: tank as Login, reader };
  const client = await connect(node, node.endpoints, SESSION);
  await client.subscribeAsync('log', { qos: 1 });
  await client.endAsync();
  const operator = await connect(node, node.endpoints);
  await operator.publishAsync('setpoint', '4', { qos: 1, retain: true });
  await operator.publishAsync('log', 'one', { qos: 1 });
  await publishReading();
  const last = segments().at(-1) as string;
  await soon(async () => {
    for (let n = 0; n < 12; n++) await operator.publishAsync('filler', Buffer.alloc(50_000), { qos: 1, retain: true });
    expect(existsSync(at(`broker-1/journal/${last}`))).toBe(false);
  });
  await operator.publishAsync('filler', '', { qos: 1, retain: true });
  await operator.endAsync();
});
afterAll(() => node?.destroy());

it('loses nothing to a flipped bit in the checkpoint, the secrets and every other small file', async () => {
  await publishReading();
  await node.interrupt();
  const files = [...OWN_FILES, ...NODE_FILES, ...ACCOUNT_CACHES];
  const before = files.map((name) => readFileSync(at(name), 'utf8'));
  const places: Record<string, string> = {
    'secrets.json': '"siteKey": "',
    'network.json': '"127.0.0.',
    'settings.yaml': '"jour',
    'node/node.json': '"version": ',
  };
  for (const name of [...files, 'broker-1/checkpoint']) flip(name, places[name]);
  await node.launch();
  await expectAccess();
  await soon(async () => expect(files.map((name) => readFileSync(at(name), 'utf8'))).toEqual(before));

  const received: string[] = [];
  const logger = await connect(node, node.endpoints, SESSION, (_, payload) => received.push(String(payload)));
  await logger.publishAsync('log', 'two', { qos: 1 });
  await expect.poll(() => received).toEqual(['one', 'two']);
  expect(String((await readRetained(logger, ['setpoint'])).get('setpoint'))).toBe('4');
  await logger.endAsync();
  await publishReading();
  await soon(async () => expect(await storedLevels(node)).toEqual(levels));
  await expectStatus(0, `${levels.length} received = ${levels.length} stored`);
});

it('keeps a rotation whose journal segment is emptied, and reports the loss', async () => {
  const copied = () => (readAccountCache(at('broker-1')) as CachedMessages).get(accountTopic('home', 'tank'));
  await node.interrupt();
  await node.spawn();
  const before = copied();
  revoked.tank = valid.tank;
  valid.tank = await json(node, 'device rotate tank');
  // Wait for the broker's copy of the accounts, which it writes in the background. The command waits only for the journal.
  await expect.poll(copied).not.toEqual(before);
  await kill(node);
  truncateSync(at(`broker-1/journal/${segments().at(-1)}`));
  await node.launch();
  await expectAccess();
  await expectStatus(1, 'JOURNAL_DAMAGED');
});

it('keeps every account when the folder has no mirrors, as after an upgrade, and its checkpoint and site key are damaged', async () => {
  await node.interrupt();
  const names = readdirSync(node.dataDir, { recursive: true, encoding: 'utf8' });
  for (const name of [...names.filter((each) => each.endsWith('.mirror')), 'broker-1/accounts.json']) rmSync(at(name));
  flip('broker-1/checkpoint', 'accounts/plug');
  flip('secrets.json', '"siteKey": "');
  await node.launch();
  await expectAccess();
  await expectStatus(1, 'checkpoint was damaged');
  await publishReading();
  await soon(async () => expect(await storedLevels(node)).toEqual(levels));
  await json(node, 'gap ack --all');
  await expectStatus(0, 'Balanced');
});
