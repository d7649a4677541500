import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connectAsync, type MqttClient } from 'mqtt';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader, releasePassword } from '../../core/auth/index.ts';
import { encodeWanted } from '../../core/device/updates/index.ts';
import { commandBrokerUrl } from '../../core/site/local-mesh/index.ts';
import { consoleUrlOf, logIn } from '../dashboards/support/session.ts';
import { GATEWAY_OPERATIONS } from '../docs/reference/gateway-routes.ts';
import { auditEntries, direct, type User } from '../gateway/features/tokens/support.ts';
import { eventually } from '../support/eventually.ts';
import { type TestNode, TestSite } from '../support/in-process/index.ts';

const DEVICES = ['pump', 'vault'];
/** Only operators may see the action and the call, and nobody the imported keys. */
const [ACTION, CALL, KEYS] = ['s3cret-action', 's3cret-call', 's3cret-key'];

let site: TestSite;
let node: TestNode;
let operator: MqttClient;
const clients: MqttClient[] = [];
const logins: Record<string, User> = {};

async function connect({ username, password }: User): Promise<MqttClient> {
  const url = commandBrokerUrl(node.endpoints.brokers[0]!);
  const client = await connectAsync(url, { username, password, reconnectPeriod: 0 }, false);
  clients.push(client);
  return client;
}
const mayLogIn = (login: User): Promise<boolean> => connect(login).then(Boolean, () => false);
const api = (route: string, body?: unknown) => direct(node, node.endpoints, route, body);

async function addUser(options: string): Promise<User> {
  const user = await node.json(`user add ${options}`);
  await eventually(() => connect(user));
  return user;
}

async function textOf(user: User, url: string, body?: object): Promise<string> {
  const headers = { authorization: basicAuthHeader(user.username, user.password), 'content-type': 'application/json' };
  return (await fetch(url, { headers, ...(body && { method: 'POST', body: JSON.stringify(body) }) })).text();
}
const influx = (user: User, q: string) =>
  textOf(user, `${node.endpoints.store.url}/query?db=lattice&q=${encodeURIComponent(q)}`);

/** Everything that a user gets over MQTT while both devices report, and have their shadows read and their methods called. */
async function overMqtt(user: User, filters = ['#', '$readings/#']): Promise<string> {
  const [client, received] = [await connect(user), [] as string[]];
  client.on('message', (topic, payload) => void received.push(`${topic} ${payload}`));
  await client.subscribeAsync(filters);
  await eventually(async () => {
    for (const device of DEVICES) {
      await operator.publishAsync(`mesh/v1/home/${device}/shadow/get`, '', { qos: 1 });
      await operator.publishAsync(
        `mesh/v1/home/${device}/cmd`,
        `{"id":"1","method":"open","params":{"pin":"${CALL}"}}`,
      );
    }
    await operator.publishAsync('tele/vault/SENSOR', '{"DS18B20":{"Temperature":4}}', { qos: 1 });
    await operator.publishAsync('mesh/v1/home/pump/state', '{"temperature":21}', { qos: 1 });
    expect(received.filter((each) => each.startsWith('$readings/home/pump')).length).toBeGreaterThan(1);
  });
  await client.endAsync();
  return received.join('\n');
}

async function overConsoleStream(user: User): Promise<string> {
  const { cookie } = await logIn(node, { username: user.username, password: user.password });
  const response = await fetch(`${consoleUrlOf(node)}/api/stream`, { headers: { cookie } });
  let text = '';
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    if (text.includes('pump') && text.endsWith('\n\n')) break;
  }
  return text;
}

beforeAll(async () => {
  site = await TestSite.start();
  ({ node } = site);
  operator = await connect(node.endpoints);
  for (const name of ['pump', 'vault --kind tasmota'])
    logins[name.split(' ')[0]!] = await node.json(`device add ${name}`);
  const file = join(node.dataDir, 'devices.csv');
  await writeFile(
    file,
    `device,location,app_key,Access token\npump,Shed,${KEYS},${KEYS}\nvault,Office,${KEYS},${KEYS}\n`,
  );
  const { warnings } = await node.json('device import', file);
  expect(warnings).toEqual([expect.stringContaining('"app_key"'), expect.stringContaining('"Access token"')]);
  await overMqtt(node.endpoints);
  await api('POST /devices/home/pump/shadow', { state: { desired: { target: 'of-the-shadow' } } });
  const onEnter = [`publish door/open ${ACTION}`, `call pump open {"pin":"${ACTION}"}`];
  const added = await api('POST /automations', { name: 'door', when: 'temperature > 90', devices: ['pump'], onEnter });
  expect(added.body).toMatchObject({ onEnter });
});
afterAll(async () => {
  await Promise.all(clients.map((client) => client.endAsync(true)));
  await site?.destroy();
});

it.each([
  ['olga', '--role operator', DEVICES],
  ['sam', '--role staff', DEVICES],
  ['rita', '--role reader', DEVICES],
  ['gus', '--role reader --location Shed', ['pump']],
  ['stan', '--role staff --device pump', ['pump']],
])('shows %s (%s) the same devices, and no secret, on every path', async (name, options, visible) => {
  const user = await addUser(`${name} ${options}`);
  const gateway = node.endpoints.gateways[0]!.http;
  const paths: Record<string, () => Promise<string>> = {
    http: () => textOf(user, `${gateway}/devices`),
    mqtt: () => overMqtt(user),
    influxql: () => influx(user, 'SHOW SERIES FROM reading'),
    prometheus: () => textOf(user, `${gateway}/metrics/readings`),
    stream: () => overConsoleStream(user),
    export: () => textOf(user, `${gateway}/data/export`, {}),
    rows: () => textOf(user, `${gateway}/device-rows`),
  };
  const seen: Record<string, string> = {};
  for (const [path, read] of Object.entries(paths))
    await eventually(async () => {
      const text = await read();
      seen[path] = text;
      expect(
        DEVICES.filter((device) => text.includes(device)),
        `${path}: ${text.slice(0, 300)}`,
      ).toEqual(visible);
    });
  const [isOperator, isScoped] = [name === 'olga', visible !== DEVICES];
  const gets = GATEWAY_OPERATIONS.filter(
    ({ method, access, path }) => method === 'GET' && access === 'reader' && !path.endsWith('/watch'),
  );
  for (const { path } of gets) {
    const query = path.endsWith('/range') ? '?prefix=lattice/' : '';
    seen[path] = await textOf(user, gateway + path.replace(':site', 'home').replace(':device', 'pump') + query);
  }

  expect(seen['/v1/coordination/ledger']).toContain(isScoped ? 'OUT_OF_SCOPE' : 'automation.add');
  expect(seen['/v1/coordination/ledger']).not.toContain('s3cret');
  for (const path of ['mqtt', '/devices/:site/:device/shadow'])
    expect(seen[path]?.includes('of-the-shadow'), path).toBe(!isScoped);
  expect([seen['/automations']?.includes(ACTION), seen['mqtt']?.includes(CALL)]).toEqual([isOperator, isOperator]);
  expect(!!seen['/automations']?.includes('"revision"')).toBe(isOperator);
  const forbidden = [
    ...[KEYS, user.password, node.endpoints.password, ...Object.values(logins).map(({ password }) => password)],
    ...(isOperator ? [] : [ACTION, CALL]),
    ...(isScoped ? ['vault'] : []),
  ];
  for (const [path, text] of Object.entries(seen))
    expect(
      forbidden.filter((each) => text.includes(each)),
      path,
    ).toEqual([]);
});

it('gives a reader no values of internal keys in a watch', async () => {
  const { username, password } = await addUser('walt');
  const url = `${node.endpoints.gateways[0]!.http}/v1/coordination/watch?prefix=lattice/automations/v1/rules/&fromRevision=1`;
  const response = await fetch(url, { headers: { authorization: basicAuthHeader(username, password) } });
  let text = '';
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    if (text.includes('rules/door') && text.endsWith('\n')) break;
  }
  expect(text).toContain('rules/door');
  expect(text).not.toContain(ACTION);
});

it('hides a denied device on every topic, and refuses a deny for a user who also reads over HTTP', async () => {
  for (const command of ['user add rex --deny tele/vault/#', 'user add rex --role staff --deny mesh/v1/home/vault/#'])
    await expect(node.cli(command)).rejects.toThrow('--device or --location');
  await expect(node.cli('user acl reader --deny tele/vault/#')).rejects.toThrow('would not hide');
  const filters = ['mesh/v1/+/+/decoded', 'mesh/v1/+/+/state', '$readings/#', 'homeassistant/#'];
  const grants = '--subscribe mesh/v1/# --subscribe $readings/# --subscribe homeassistant/#';
  expect(await overMqtt(await addUser(`all ${grants}`), filters)).toContain('vault');
  for (const [at, deny] of ['tele/vault/#', 'tele/+/SENSOR', 'mesh/v1/home/vault/state'].entries()) {
    const user = await addUser(`display-${at} ${grants} --deny ${deny}`);
    expect(await overMqtt(user, filters), deny).not.toContain('vault');
    await expect((await connect(user)).subscribeAsync('$share/g/$readings/#')).rejects.toThrow();
  }
  await expect(node.cli('user set display-0 --role reader')).rejects.toThrow('would not hide');
});

it('leaves secrets out of rows from the API, and refuses them as attributes', async () => {
  const { body } = await api('POST /device-rows', {
    rows: [{ device: 'pump', attributes: { appkey: KEYS, type: 'a' } }],
  });
  expect(body.outcomes).toMatchObject([{ changes: [{ field: 'type' }], note: expect.stringContaining('"appkey"') }]);
  expect((await api('POST /devices/home/pump/label', { attributes: { token: KEYS } })).status).toBe(400);
  expect(JSON.stringify([await api('GET /device-rows'), await auditEntries(node)])).not.toContain(KEYS);
});

it('gives a release only to operators and its targets', async () => {
  const file = join(node.dataDir, 'firmware.bin');
  await writeFile(file, 'the firmware');
  await node.cli('artifact put firmware', file);
  const { chunks } = (await api('GET /artifacts/releases/firmware/1')).body;
  const release = encodeWanted({ name: 'firmware', version: 1, attempt: 1, from: [node.endpoints.gateways[0]!.http] });
  await api('POST /devices/home/pump/shadow', { state: { desired: { release } } });
  const downloader = (name: string): User => ({ username: name, password: releasePassword(logins[name]!.password) });
  const users = [
    node.endpoints,
    downloader('pump'),
    downloader('vault'),
    await addUser('ray'),
    await addUser('sue --role staff'),
  ];
  for (const path of ['releases/firmware/1', 'releases/firmware/newest', `chunks/${chunks[0]}`]) {
    const statuses = users.map(async (user) => (await direct(node, user, `GET /artifacts/${path}`)).status);
    expect(await Promise.all(statuses), path).toEqual([200, 200, 404, 403, 403]);
  }
});

it('lists every login of an interrupted import, and returns the same one when it is repeated', async () => {
  const rows = [{ device: 'half' }];
  const [{ password }] = (await api('POST /device-rows', { rows, loginsOnly: true })).body.logins;
  expect(await node.cli('device list')).toContain('half');
  await site.clock.advance(2_000);
  expect((await api('POST /device-rows', { rows })).body.logins).toMatchObject([{ password }]);
  expect((await api('POST /device-rows', { rows })).body).toMatchObject({
    logins: [],
    outcomes: [{ action: 'unchanged' }],
  });
  expect(await mayLogIn({ username: 'half', password })).toBe(true);
});

it.each(['old', 'new'])("revokes a replaced sensor's login, where the %s name is kept", async (keep) => {
  const [old, successor] = [await node.json(`device add worn-${keep}`), await node.json(`device add fresh-${keep}`)];
  const printed = await node.cli(`device merge worn-${keep} fresh-${keep} --keep ${keep} --yes`);
  expect(printed).toContain(`worn-${keep} is revoked`);
  expect([await mayLogIn(old), await mayLogIn(successor)]).toEqual([false, true]);
});

it('audits what is done directly at the broker or the store, and what a command does only once', async () => {
  const user = await addUser('otto --role operator');
  const [client, before] = [await connect(user), (await auditEntries(node)).length];
  const broker = node.endpoints.brokers[0]!.id;
  const entries = async () =>
    (await auditEntries(node))
      .slice(before)
      .filter(({ act }) => act !== 'ledger.author.add')
      .map(({ act, author, details }) => `${act} ${details['by'] ?? author}`);
  for (const command of [
    'device lock-out pump',
    'device lock-out pump --undo',
    `drain ${broker}`,
    `drain ${broker} --undo`,
  ])
    await node.cli(command);
  for (const payload of ['{"issuedSince":1}', ''])
    await client.publishAsync('mesh/v1/home/pump/access', payload, { qos: 1, retain: true });
  for (const method of ['drain', 'undrain'])
    await operator.publishAsync(`mesh/v1/home/${broker}/cmd`, JSON.stringify({ id: method, method }), { qos: 1 });
  for (const q of ['SELECT temperature FROM reading', "DELETE FROM reading WHERE device = 'vault'"])
    await influx(user, q);
  const acts = ['device.lock-out', 'device.let-in', 'broker.drain', 'broker.undrain'];
  await eventually(async () => expect(await entries()).toContain('store.delete otto'));
  expect(await entries()).toEqual([
    ...acts.map((act) => `${act} operator`),
    ...acts.map((act, at) => `${act} ${at < 2 ? 'otto' : 'operator'}`),
    'store.delete otto',
  ]);
  expect((await auditEntries(node)).at(-1)?.details).toMatchObject({
    request: "DELETE FROM reading WHERE device = 'vault'",
  });
});
