import { mkdtempSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { callSite } from '../../../../cli/clients/gateway-api.ts';
import { PROFILES } from '../../../../core/operations/profiles.ts';
import { SECRETS } from '../../../../core/operations/secrets.ts';
import { connect, defineDevice } from '../../../../library/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestCommand, TestSite } from '../../../support/in-process/index.ts';
import { direct } from '../tokens/support.ts';

let site: TestSite;
beforeAll(async () => {
  site = await TestSite.start();
});
afterAll(() => site.destroy());

const call = (op, input) => callSite({ data: site.node.dataDir }, op, input);
const set = (owner: object, value: string) => call(SECRETS.set, { body: { ...owner, name: 'KEY', value } });
const add = async (name: string) => ({
  ...(await site.node.json(`device add ${name}`)),
  dataDir: mkdtempSync(join(site.node.dataDir, 'device-')),
});

/** Runs a program, which notes the secret that each of its starts gets. */
async function run(login: object, model = 'Scale') {
  const starts: (string | undefined)[] = [];
  const start = ({ secrets }) => {
    starts.push(secrets.KEY);
    return { read: () => ({ n: 1 }) };
  };
  const device = await connect(defineDevice({ model, metrics: { n: {} }, secrets: ['KEY'], start }), login);
  onTestFinished(() => device.close({ timeoutMs: 0 }));
  await eventually(() => expect(device.counts().acknowledged).toBeGreaterThan(0));
  const has = (...expected: unknown[]) => eventually(() => expect(starts).toEqual(expected));
  return { device, starts, has };
}

it('gives a secret to its device only, follows a change, and shows it nowhere', async () => {
  const { username, password } = site.node.endpoints;
  const watcher = await connectAsync(`mqtt://127.0.0.1:${site.node.broker(0).port}`, { username, password });
  onTestFinished(() => watcher.endAsync(true));
  const heard: string[] = [];
  await watcher.on('message', (topic, payload) => heard.push(`${topic} ${payload}`)).subscribeAsync('#');
  const command = new TestCommand(
    ['secret', 'set', 'KEY', '--device', 'a-1', '--data', site.node.dataDir],
    '\uFEFFhunter-one\r\n',
  );
  expect(await command.ended).toMatchObject({ code: 0, stdout: expect.stringContaining('waits for a device') });

  const login = await add('a-1');
  const [own, other] = [await run(login), await run(await add('a-2'))];
  expect(own.starts).toEqual(['hunter-one']);
  await set({ device: 'a-1' }, 'hunter-two');
  await own.has('hunter-one', 'hunter-two');
  expect(other.starts).toEqual([undefined]);

  const lines = [
    'secret list',
    'audit list',
    'shadow get a-1',
    'device show a-1',
    'site export',
    'kv get lattice/secrets/ --prefix',
  ];
  const shown = await Promise.all(lines.map((line) => site.node.cli(`${line} --json`)));
  expect(shown[1]).toContain('secret.set');
  expect(heard.join()).toContain('a-1/$secrets {');
  expect([...shown, ...heard, site.node.stderr].join()).not.toMatch(/hunter|aHVudGVy/);
  expect(statSync(join(login.dataDir, 'program-secrets.json')).mode & 0o077).toBe(0);

  await own.device.close();
  const offline = { ...login, url: 'mqtt://127.0.0.1:1', discovery: false };
  const start = ({ secrets }) => Promise.reject(new Error(`got ${secrets.KEY}`));
  await expect(connect(defineDevice({ metrics: {}, secrets: ['KEY'], start }), offline)).rejects.toThrow(
    'got hunter-two',
  );
});

it('follows a rename and a new password, and ends with a removal', async () => {
  const login = await add('b-1');
  await set({ device: 'b-1' }, 'first');
  const before = await run(login);
  await site.node.cli('device rename b-1 shed');
  await eventually(async () => expect(await site.node.cli('secret list')).toMatch(/KEY +shed/));
  await set({ device: 'shed' }, 'second');
  await before.has('first', 'second');
  await site.node.cli('secret remove KEY --device shed');
  await before.has('first', 'second', undefined);
  expect(readFileSync(join(login.dataDir, 'program-secrets.json'), 'utf8')).toBe('{}');
  await before.device.close();

  await set({ device: 'shed' }, 'third');
  const { password } = await site.node.json('device rotate shed');
  await (await run({ ...login, password })).device.close();
  expect(readFileSync(join(login.dataDir, 'program-secrets.json'), 'utf8')).toContain('third');

  await add('b-2');
  await set({ device: 'b-2' }, 'unused');
  for (const device of ['shed', 'b-2']) await site.node.cli(`device remove ${device} --yes`);
  await eventually(async () => expect(await site.node.cli('secret list')).not.toMatch(/shed|b-2/));
});

it("gives a profile's secret by what operators have set, and takes it back", async () => {
  await call(PROFILES.set, { body: { name: 'claimed', where: ['model=Hive'] } });
  await expect(set({ profile: 'claimed' }, 'x')).rejects.toThrow('any device can claim');
  await expect(set({ profile: 'missing' }, 'x')).rejects.toThrow('no profile');
  await call(PROFILES.set, { body: { name: 'orchard', where: ['location=Orchard'] } });
  await set({ profile: 'orchard' }, 'shared');

  const login = await add('c-1');
  const hive = await run(login, 'Hive');
  await site.node.cli('pub mesh/v1/home/c-1/meta', '{"name":"c-1","manufacturer":"lattice-mesh","area":"Orchard"}');
  await eventually(async () => expect((await call(PROFILES.get, { params: { name: 'orchard' } })).matches).toBe(1));
  await set({ profile: 'orchard' }, 'rotated');
  await site.clock.advance(2_000);
  expect(hive.starts).toEqual([undefined]);

  await site.node.cli('device set c-1 --location Orchard');
  await hive.has(undefined, 'rotated');
  await set({ device: 'c-1' }, 'own');
  await hive.has(undefined, 'rotated', 'own');
  await site.node.cli('secret remove KEY --device c-1');
  await hive.has(undefined, 'rotated', 'own', 'rotated');
  await site.node.cli('device set c-1 --location Barn');
  await hive.has(undefined, 'rotated', 'own', 'rotated', undefined);

  await call(PROFILES.remove, { params: { name: 'orchard' } });
  expect(await site.node.cli('secret list')).not.toContain('orchard');
});

it('lets no scoped user list secrets, or move a device to where it would get one', async () => {
  await add('e-1');
  await site.node.cli('device set e-1 --location Yard');
  const { password } = await site.node.json('user add grower --role staff --location Yard --location Vault');
  const statusOf = async (route: string, body?: object) =>
    (await direct(site.node, { username: 'grower', password }, route, body)).status;
  expect(await statusOf('GET /device-labels')).toBe(200);
  expect(await statusOf('GET /secrets')).toBe(403);
  for (const [path, body] of [
    ['/devices/home/e-1/label', { location: 'Vault' }],
    ['/device-selection/label', { location: 'Vault' }],
    ['/devices/home/e-1/rename', { to: 'a-9' }],
    ['/locations/rename', { from: 'Yard', to: 'Vault' }],
    ['/profiles', { name: 'orchard', devices: ['e-1'] }],
  ] as const)
    expect(await statusOf(`POST ${path}`, body), path).toBe(403);
});

it('still has its secrets after a restart', async () => {
  const login = await add('f-1');
  await set({ device: 'f-1' }, 'kept');
  await site.node.interrupt();
  await site.node.up();
  const { starts } = await run(login);
  await eventually(() => expect(starts.at(-1)).toBe('kept'));
});

it('refuses a value past the limits', async () => {
  await expect(set({ device: 'd-1' }, 'ü'.repeat(4_097))).rejects.toThrow('at most 8192 bytes');
  await expect(set({ device: 'd-*' }, 'x')).rejects.toThrow('without wildcards');
  const setLarge = (name: string) => call(SECRETS.set, { body: { device: 'd-1', name, value: 'x'.repeat(8_192) } });
  for (const name of ['A', 'B', 'C', 'D', 'D']) await setLarge(name);
  await expect(setLarge('E')).rejects.toThrow('32768 bytes in all');
});
