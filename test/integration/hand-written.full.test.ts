import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { generatePassword } from '../../core/auth/index.ts';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { freePortBase } from '../support/free-port.ts';
import { Laptop } from '../support/laptop.ts';
import { patiently } from '../support/patiently.ts';

const PORTS = ['1883', '9001', '9883', '8080', '8086', '8087', '8181', '8281'];
const DERIVED = {
  CONSOLE_CREDENTIALS: 'console',
  STORE_1_CREDENTIALS: 'store-1 --writers gateway-1 store-2',
  STORE_2_CREDENTIALS: 'store-2 --writers gateway-1 store-1',
};
const account = { username: 'operator', password: 'correct-horse' };
const server = new Laptop({ inProcess: true });
const laptop = new Laptop({ inProcess: true });
const values = new Map<string, string>();
const urlOf = (port: number): string => `http://127.0.0.1:${values.get(String(port))}`;

beforeAll(async () => {
  const base = await freePortBase();
  for (const [offset, port] of PORTS.entries()) values.set(port, String(base + offset));
  values.set('SITE_KEY', generatePassword()).set('CONSOLE_TOKEN', generatePassword());
  values.set('PASSWORD_HASH', (await server.run('user hash', { input: account.password })).stdout.trim());
  for (const name of ['broker', 'store', 'store-2', 'gateway', 'console']) {
    const example = readFileSync(new URL(`../../docs/examples/${name}.yaml`, import.meta.url), 'utf8');
    writeFileSync(
      join(server.folder, `${name}.yaml`),
      example.replace(/\w+/g, (word) => values.get(word) ?? word),
    );
    await server.start(`${name.replace('-2', '')} --config ${name}.yaml`, /\n/);
    if (name !== 'broker') continue;
    for (const [placeholder, line] of Object.entries(DERIVED))
      values.set(placeholder, (await server.output(`key derive ${line} --config broker.yaml`)).trim());
  }
  await vi.waitFor(() => laptop.output(`login ${urlOf(8080)} --name barn --password ${account.password}`), 60_000);
});
afterAll(() => Promise.all([server.destroy(), laptop.destroy()]));

it('the examples carry a reading from a new device to the store group and the console', async () => {
  const { password, topic } = await laptop.json('device add kitchen');
  await laptop.output(`pub ${topic} {"temperature":21.5} --username kitchen --password ${password}`);
  await patiently(async () => expect(await laptop.json('status')).toMatchObject({ closed: true, storePoints: 1 }));
  const history = `${urlOf(8080)}/api/history?device=kitchen&metric=temperature`;
  await expect.poll(async () => (await gatewayRequest(history, { account })).text()).toContain('21.5');
});

it('audits a command that has only --gateway and a password', async () => {
  const env = { LATTICE_USERNAME: account.username, LATTICE_PASSWORD: account.password };
  for (const change of [`add spare 127.0.0.1:${values.get('9883')} --learner`, 'remove spare']) {
    expect(await server.run(`gateway ${change} --gateway ${urlOf(8181)}`, { env })).toMatchObject({ code: 0 });
  }
  expect(await laptop.output('audit list')).toMatch(/gateway\.remove +\{"by":"operator"/);
});

it('saves nothing after a failed login', async () => {
  for (const [line, code, message] of [
    [`${urlOf(8181)} --password wrong`, 3, 'AUTH_FAILED'],
    [urlOf(8181), 2, '--password-stdin'],
    [`${urlOf(8086)} --password ${account.password}`, 2, 'is not a gateway'],
    [urlOf(1883).replace('http', 'mqtt'), 2, 'gateway or console URL'],
    [`${urlOf(8181)} --name ../up`, 2, '--name takes'],
  ] as const) {
    expect(await server.run(`login ${line}`)).toMatchObject({ code, stderr: expect.stringContaining(message) });
  }
  expect(existsSync(join(server.folder, 'config'))).toBe(false);
});

it('refuses a reader every operation that uses the site key', async () => {
  const reader = await laptop.json('user add grafana');
  await patiently(async () =>
    expect(
      await laptop.output(`login ${urlOf(8181)} --name viewer --username grafana --password ${reader.password}`),
    ).toContain('viewer'),
  );
  const ask = (path: string, body?: object) =>
    gatewayRequest(`${urlOf(8181)}/v1/admin/${path}`, { account: reader, body });
  for (const path of [
    'authors',
    'device-passwords',
    'device-certificates',
    'signatures',
    'accounts',
    'built-in-users',
    'snapshot',
  ]) {
    expect((await ask(path, {})).status, path).toBe(403);
  }
  expect((await ask('accounts')).status).toBe(403);
  expect((await gatewayRequest(`${urlOf(9883)}/retained`, { account })).status).toBe(403);
});

it('chooses the context by option, environment or `context use`, until logout', async () => {
  expect(await laptop.json('context list')).toMatchObject([
    { name: 'barn', isCurrent: false },
    { name: 'viewer', isCurrent: true },
  ]);
  const errorOf = async (line: string, env = {}): Promise<string> => (await laptop.run(line, { env })).stderr;
  expect(await errorOf('user list')).toContain('OPERATOR_REQUIRED');
  expect(await errorOf('user list --context barn')).toBe('');
  expect(await errorOf('user list', { LATTICE_CONTEXT: 'barn' })).toBe('');
  expect(await errorOf('user list --data elsewhere')).toContain('No mesh has run');
  expect(await errorOf('user list --context shed')).toContain('choose from local, barn, viewer');
  await laptop.output('context use barn');
  expect(await laptop.output('logout')).toContain('barn');
  expect(existsSync(join(laptop.folder, 'config/lattice/contexts/barn'))).toBe(false);
  expect(await errorOf('user list')).toContain('No mesh has run');
});
