import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import mqtt, { type IClientOptions, type MqttClient } from 'mqtt';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { basicAuthHeader, releasePassword } from '../../core/auth/index.ts';
import { PROTOCOL_HEADER, PROTOCOL_VERSION } from '../../core/protocol/versions.ts';
import { readRetained } from '../../core/site/accounts/index.ts';
import { loadEndpoints, saveEndpoints } from '../../core/site/local-mesh/index.ts';
import { eventually } from '../support/eventually.ts';
import { freeze } from '../support/freeze.ts';
import { TestCommand, TestSite } from '../support/in-process/index.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';

type Login = { username: string; password: string };

let mesh: TestMesh;
let nodes: TestMesh[];
const clients: MqttClient[] = [];
afterEach(() => {
  for (const client of clients.splice(0)) client.end(true);
});

const command = (line: string) => lattice(...line.split(' '), '--data', mesh.dataDir);
const json = (line: string) => mesh.json(line);
const soon = (check: () => Promise<void>) => eventually(check, 60_000, 200);
const closed = (client: MqttClient) => new Promise<void>((resolve) => client.once('close', resolve));
const consoleUrl = (path: string) => new URL(path, mesh.endpoints.console).href;
const queryUrl = (query: string) => `${mesh.endpoints.store.url}/query?db=lattice&q=${encodeURIComponent(query)}`;
const get = (url: string, { username, password }: Login = mesh.endpoints) =>
  fetch(url, { headers: { authorization: basicAuthHeader(username, password) } });

async function connect({ username, password }: Login, broker = 1, options: IClientOptions = {}) {
  const url = `mqtt://127.0.0.1:${mesh.broker(broker).port}`;
  const client = await mqtt.connectAsync(url, { username, password, reconnectPeriod: 0, ...options }, false);
  clients.push(client.on('error', () => {}));
  return client;
}

async function expectMqtt(login: Login, isValid: boolean) {
  for (const broker of [0, 1]) {
    expect(
      await connect(login, broker).then(
        () => 0,
        ({ code }) => code,
      ),
    ).toBe(isValid ? 0 : 4);
  }
}

async function expectUser(login: Login, isValid: boolean) {
  await expectMqtt(login, isValid);
  const urls = [...nodes.map((node) => node.broker(0)), ...mesh.endpoints.gateways].map(
    ({ http }) => `${http}/metrics`,
  );
  for (const url of [...urls, queryUrl('SHOW DATABASES'), consoleUrl('/api/mesh')]) {
    await soon(async () => expect((await get(url, login)).status, url).toBe(isValid ? 200 : 401));
  }
}

async function expectDevice({ username, password }: Login, isValid: boolean) {
  await expectMqtt({ username, password }, isValid);
  for (const { http } of mesh.endpoints.gateways) {
    // A valid password gets 400, since there is no such release. An invalid one gets 401.
    const download = () =>
      get(`${http}/artifacts/releases/none/1.0.0`, { username, password: releasePassword(password) });
    await soon(async () => expect((await download()).status).toBe(isValid ? 400 : 401));
  }
}

describe('accounts on two nodes', () => {
  let site: TestSite;
  beforeAll(async () => {
    site = await TestSite.start({ nodes: 2 });
    [mesh, nodes] = [site.node, site.nodes];
    mesh.endpoints = loadEndpoints(mesh.dataDir);
  });
  afterAll(() => site?.destroy());

  it('removes a device from everything but the history', async () => {
    const plug = await json('device add plug');
    expect(plug).toMatchObject({ url: `mqtt://127.0.0.1:${mesh.broker(0).port}`, topic: 'mesh/v1/home/plug/state' });
    await expectDevice(plug, true);
    const will = { topic: 'mesh/v1/home/plug/availability', payload: Buffer.from('offline'), retain: true };
    const session = { clientId: 'DVES_1A2B3C', clean: false };
    const client = await connect(plug, 1, { ...session, will });
    await client.publishAsync(will.topic, 'online', { qos: 1, retain: true });
    await client.publishAsync(plug.topic, '{"power":42}', { qos: 1 });
    const operator = await connect(mesh.endpoints);
    const traces = async () => ({
      retained: (await readRetained(operator, ['mesh/v1/home/plug/#', 'homeassistant/#'])).size,
      gateways: await Promise.all(
        mesh.endpoints.gateways.map(async ({ http }) => (await get(`${http}/devices/home/plug`)).status),
      ),
      console: (await (await get(consoleUrl('/api/devices'))).json()).matched,
      history: (await (await get(queryUrl('SELECT power FROM reading'))).json()).results[0].series[0].values[0][1],
    });
    // Expect four retained messages: the device's availability, and Home Assistant's discovery, state and availability.
    await soon(async () =>
      expect(await traces()).toEqual({ retained: 4, gateways: [200, 200], console: 1, history: 42 }),
    );
    expect(await json('device show plug')).toMatchObject({
      account: 'registered',
      availability: 'online',
      metrics: { power: 42 },
    });

    expect((await command('device remove plug')).code).toBe(4);
    await Promise.all([closed(client), json('device remove plug --yes')]);
    await expectDevice(plug, false);
    await soon(async () =>
      expect(await traces()).toEqual({ retained: 0, gateways: [404, 404], console: 0, history: 42 }),
    );
    expect(await json('device list')).toEqual([]);

    const again = await connect(await json('device add plug'), 1, session);
    expect(again['connackPacket']?.sessionPresent).toBe(false);
    await expectDevice(plug, false);
  });

  it('keeps a rotated password revoked when a lock-out is undone', async () => {
    const first = await json('device add cellar');
    const [, second] = await Promise.all([closed(await connect(first)), json('device rotate cellar')]);
    await json('device lock-out cellar');
    await soon(() => expectDevice(second, false));
    await json('device lock-out cellar --undo');
    await soon(() => expectDevice(second, true));
    await expectDevice(first, false);
  });

  it("ends a user's connections, streams and console sessions when the password changes", async () => {
    const first = await json('user add grafana');
    await expectUser(first, true);
    const login = await fetch(consoleUrl('/login'), {
      method: 'POST',
      body: new URLSearchParams(first),
      redirect: 'manual',
    });
    const headers = { cookie: login.headers.getSetCookie()[0]?.split(';')[0] as string };
    const stream = await fetch(consoleUrl('/api/stream'), { headers });
    const ended = [closed(await connect(first)), expect(stream.text()).rejects.toThrow()];
    const second = { username: 'grafana', password: ' süß: "x" ' };
    await new TestCommand(
      ['user', 'passwd', 'grafana', '--password-stdin', '--data', mesh.dataDir],
      `${second.password}\r\n`,
    ).ended;
    await Promise.all(ended);
    await expectUser(first, false);
    await expectUser(second, true);
    expect((await fetch(consoleUrl('/api/mesh'), { headers })).status).toBe(401);
  });

  it.each([
    ['device add operator', 4, 'ACCOUNT_EXISTS'],
    ['user add cellar', 4, 'ACCOUNT_EXISTS'],
    ['user add gateway-1', 2, 'reserved'],
    ['device add a/b', 2, 'not a valid name'],
    ['device rotate nobody', 1, 'ACCOUNT_NOT_FOUND'],
    ['user remove operator --yes', 4, 'user passwd operator'],
  ])('refuses %s', async (line, code, reason) => {
    expect(await command(line)).toMatchObject({ code, stderr: expect.stringContaining(reason) });
  });

  it('keeps changes over a restart and in the audit log, and applies an edit of secrets.json', async () => {
    const original = mesh.endpoints;
    const changed = await json('user passwd operator');
    await expectUser(changed, true);
    const added = await json('user add node-red --role operator');
    await json('user remove reader --yes');
    const flash = async () =>
      (await command(`flash none.img ${mesh.dataDir}/card.img --name node-red --broker mqtt://127.0.0.1:1 --dry-run`))
        .stderr;
    expect(await flash()).toContain('There is a user named node-red.');
    await Promise.all(nodes.map((node) => node.interrupt()));
    expect(await flash()).toContain('There is a user named node-red.');
    const file = join(mesh.dataDir, 'secrets.json');
    const edited = readFileSync(file, 'utf8').replace(changed.password, 'edited by hand');
    for (const { dataDir } of nodes) writeFileSync(join(dataDir, 'secrets.json'), edited);
    await Promise.all(nodes.map((node) => node.launch()));
    expect(mesh.endpoints.reader).toBeUndefined();
    for (const login of [added, { username: 'operator', password: 'edited by hand' }]) await expectUser(login, true);
    for (const login of [original, changed, original.reader as Login]) await expectUser(login, false);
    const { stdout } = await command('audit list');
    for (const act of ['device.add', 'device.rotate', 'device.remove', 'user.add', 'user.passwd', 'user.remove']) {
      expect(stdout).toContain(act);
    }
    expect(stdout).not.toContain(added.password);
  });

  it('reports throttling as such', async () => {
    let guess = 0;
    await soon(async () => {
      for (let count = 0; count < 10; count++)
        await connect({ username: 'grafana', password: `${guess++}` }, 0).catch(() => {});
      const result = await command('pub mesh/v1/home/x/state {} --username grafana --password other');
      expect(result).toMatchObject({ code: 3, stderr: expect.stringContaining('AUTH_THROTTLED') });
    });
  });
});

describe('brokers in processes of their own [full]', () => {
  beforeAll(async () => {
    mesh = await TestMesh.start('--no-demo', '--gateways', '1');
  });
  afterAll(() => mesh?.destroy());

  it('reads back a retained message while its copy from the other broker replaces it', async () => {
    const both = [await connect(mesh.endpoints, 0), await connect(mesh.endpoints, 1)];
    for (let round = 0; round < 40; round++) {
      const topic = `replaced/${round}`;
      await Promise.all(both.map((client) => client.publishAsync(topic, 'x', { qos: 1, retain: true })));
      const read = await Promise.all(both.map((client) => readRetained(client, [topic])));
      expect(read.map((messages) => `${messages.get(topic)}`)).toEqual(['x', 'x']);
    }
  });

  it("revokes through another gateway if the node's own is down, and at the brokers if that is local-only", async () => {
    const [endpoints, shed] = [loadEndpoints(mesh.dataDir), await json('device add shed')];
    await json('device add barn');
    const refusal = {
      code: 'REFUSED_FOR_SAFETY',
      detail: 'gateway-2 has admin.localOnly set; run this command on its machine.',
    };
    await using localOnly = createServer((_request, response) => {
      response
        .writeHead(403, { [PROTOCOL_HEADER]: PROTOCOL_VERSION, connection: 'close' })
        .end(JSON.stringify(refusal));
    }).listen(0, '127.0.0.1');
    await once(localOnly, 'listening');
    const withOther = (http: string) =>
      saveEndpoints(mesh.dataDir, {
        ...endpoints,
        gateways: ['http://127.0.0.1:1', http].map((http, at) => ({ id: `gateway-${at + 1}`, http, pid: 0 })),
      });
    try {
      await withOther(endpoints.gateways[0].http);
      await patiently(async () =>
        expect(await json('device remove --where name=shed --yes')).toMatchObject({ devices: ['shed'] }),
      );
      await withOther(`http://127.0.0.1:${localOnly.address().port}`);
      // Stops at the question, since the mock cannot take the command's own audit entry.
      expect(await command('device remove barn')).toMatchObject({
        stderr: expect.stringContaining('confirm with --yes'),
      });
    } finally {
      await saveEndpoints(mesh.dataDir, endpoints);
    }
    await expectMqtt(shed, false);
  });

  it('authenticates and revokes while no gateway responds', async () => {
    const device = await json('device add porch');
    for (const { pid } of mesh.endpoints.gateways) await freeze(pid);
    try {
      await Promise.all([closed(await connect(device)), json('device remove porch --yes')]);
      await expectMqtt(device, false);
    } finally {
      for (const { pid } of mesh.endpoints.gateways) process.kill(pid, 'SIGCONT');
    }
    await expectDevice(device, false);
    await patiently(async () => expect((await command('audit list')).stdout).toMatch(/device\.remove .*"porch"/));
  });

  it('warns of a change that misses a broker', async () => {
    await nodes[1].interrupt();
    expect((await command('device remove barn --yes')).stderr).toContain('A broker is offline');
  });
});
