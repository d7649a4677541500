import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connectClient } from '../../cli/clients/mqtt.ts';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { Laptop } from '../support/laptop.ts';
import { TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { sweep } from '../support/tier.ts';
import { command } from './engines/site.ts';

const READINGS = 500;
const SETTINGS = { broker: { wear: 'low' } };
const TEXT = 'a\r\n# DDL\n\nb\u2028温度';
const shell = new Laptop({ inProcess: true });
let mesh: TestMesh;
let kitchen: { password: string; topic: string };
let stolen: { password: string };
let before: unknown[];
let token: number;

const json = (line: string) => shell.json(`${line} --data ${mesh.dataDir}`);
const connect = (username: string, password: string) => connectClient({ data: mesh.dataDir, username, password });
const fencingToken = async () => Number(await command(mesh, 'lock job -- printenv LATTICE_FENCING_TOKEN'));
const contents = async (): Promise<unknown[]> => [
  await queryStore(mesh.endpoints, 'SELECT * FROM reading'),
  await queryStore(mesh.endpoints, 'SHOW RETENTION POLICIES ON notes'),
  (await json('kv get plan')).keyValues[0],
  await json('user list'),
  (await json('shadow get kitchen')).state,
];

beforeAll(async () => {
  mesh = await TestMesh.prepare();
  mesh.configure(SETTINGS);
  // Use `lattice up` rather than `serve`, since only `up` restores a backup into several stores and gateways.
  await mesh.up('--no-demo', '--stores', '2', ...sweep(['--brokers', '1', '--gateways', '2'], []));
  kitchen = await json('device add kitchen');
  stolen = await json('device add stolen');
  writeFileSync(join(shell.folder, 'firmware'), 'firmware');
  for (const line of [
    'device remove stolen --yes',
    'user add ada',
    'site set --time-zone Asia/Tokyo --retention 2y --yes',
    'note add kitchen Painted',
    'kv put plan summer',
    'alert add warm --when temperature>30',
    'shadow set kitchen intervalMs 1000',
    'artifact put fw firmware',
  ])
    await json(line);
  await shell.output(`pub garden/mode eco --retain --data ${mesh.dataDir}`);
  const post = (path: string, text = '') =>
    gatewayRequest(`${mesh.endpoints.store.url}${path}`, {
      account: mesh.endpoints,
      method: 'POST',
      body: Buffer.from(text),
    });
  await post('/query?q=CREATE DATABASE notes WITH DURATION 90m NAME brief');
  await post('/write?db=notes', `note text="${TEXT}"`);
  const device = await connect('kitchen', kitchen.password);
  await device.publishAsync('mesh/v1/home/kitchen/shadow/update', '{"state":{"reported":{"mode":"quiet"}}}', {
    qos: 1,
  });
  await patiently(async () => expect((await json('shadow get kitchen')).state.reported?.mode).toBe('quiet'));
  await Promise.all(
    Array.from({ length: READINGS }, (_, n) => device.publishAsync(kitchen.topic, `{"n":${n}}`, { qos: 1 })),
  );
  await device.endAsync();

  expect(await json('backup site.backup')).toMatchObject({
    readings: READINGS,
    keys: 1,
    alertRules: 1,
    missing: [],
  });
  before = await contents();
  await json('kv put later lost');
  token = await fencingToken();
  await mesh.destroy();
  mesh = await TestMesh.prepare();
  await json('restore site.backup');
  await mesh.up('--no-demo');
});
afterAll(() => Promise.all([mesh.destroy(), shell.destroy()]));

it('restores readings, retention policies, the KV store, users and shadows', async () => {
  await patiently(async () => expect(await contents()).toEqual(before));
  expect((await queryStore(mesh.endpoints, 'SELECT text FROM notes.brief.note'))[0]?.values[0]?.[1]).toBe(TEXT);
});

it('restores settings, retained messages, artifacts and the audit log', async () => {
  expect(JSON.parse(readFileSync(join(mesh.dataDir, 'settings.yaml'), 'utf8'))).toEqual(SETTINGS);
  expect((await json('site show')).settings).toMatchObject({ timeZone: 'Asia/Tokyo', retentionDays: 732 });
  expect(await json('note list kitchen')).toMatchObject([{ text: 'Painted' }]);
  expect(await json('sub garden/mode --count 1')).toMatchObject({ payload: 'eco' });
  expect(await json('artifact verify fw')).toMatchObject({ isSigned: true, isWhole: true });
  expect(await json('audit verify')).toMatchObject({ ok: true });
  expect(await shell.output(`audit list --data ${mesh.dataDir}`)).toMatch(/device\.remove.*site\.set.*site\.backup/s);
});

it('accepts old passwords, refuses revoked ones, and is healthy', async () => {
  await expect(connect('stolen', stolen.password)).rejects.toMatchObject({ code: 'AUTH_FAILED' });
  const device = await connect('kitchen', kitchen.password);
  await device.publishAsync(kitchen.topic, '{"n":-1}', { qos: 1 });
  await device.endAsync();
  await patiently(async () => expect(await json('status')).toMatchObject({ closed: true, storePoints: READINGS + 1 }));
});

it('takes changes on every gateway, and repeats no fencing token', async () => {
  expect(await fencingToken()).toBeGreaterThan(token);
  await json('shadow set kitchen intervalMs 2000');
  for (const { http } of mesh.endpoints.gateways) {
    await expect
      .poll(async () =>
        (await gatewayRequest(`${http}/devices/home/kitchen/shadow`, { account: mesh.endpoints })).json(),
      )
      .toMatchObject({ state: { desired: { intervalMs: 2000 }, reported: { mode: 'quiet' } } });
  }
});

it('keeps the file private, and overwrites neither a backup nor a data folder', async () => {
  expect(statSync(join(shell.folder, 'site.backup')).mode & 0o777).toBe(0o600);
  for (const verb of ['backup', 'restore'])
    expect(await shell.run(`${verb} site.backup --data ${mesh.dataDir}`)).toMatchObject({ code: 4 });
});
