import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import mqtt, { type MqttClient } from 'mqtt';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  consoleCredentials,
  DELEGATION_HEADER,
  type Delegation,
  type KeySource,
  ownLogin,
  signDelegation,
} from '../../../core/auth/index.ts';
import { gatewayRequest } from '../../../core/clients/gateway-client/index.ts';
import { readSecrets } from '../../../core/site/local-mesh/index.ts';
import { queryStore } from '../../../core/site/local-mesh/store-query.ts';
import type { TopicsView } from '../../../dashboards/console/feed/topic-watches.ts';
import type { AuditEntry } from '../../../gateway/cluster/audit-log/index.ts';
import { eventually } from '../../support/eventually.ts';
import { type TestNode, TestSite } from '../../support/in-process/index.ts';
import { lattice } from '../../support/mesh.ts';
import { type ConsoleSession, consoleUrlOf, logIn } from '../support/session.ts';

const DEVICES = '/api/gateway/devices/home';
const DISCARD = '/api/gateway/dead-letters/discard';

let site: TestSite;
let mesh: TestNode;
let link: ConsoleSession;
let ada: ConsoleSession;
let bob: ConsoleSession;

async function addUser(username: string, role: string): Promise<ConsoleSession> {
  const { password } = await mesh.json('user', 'add', username, '--role', role);
  return eventually(() => logIn(mesh, { username, password }));
}

async function audited(act: string): Promise<AuditEntry['details'][]> {
  const lines: string = (await link.send('GET', '/api/gateway/v1/coordination/ledger')).body;
  const entries = lines
    .trim()
    .split('\n')
    .map((line): AuditEntry => JSON.parse(line));
  return entries.filter((entry) => entry.act === act).map(({ details }) => details);
}

async function connect({ username, password }: { username: string; password: string }): Promise<MqttClient> {
  const { host, port } = mesh.broker(0);
  const client = await mqtt.connectAsync({ host, port, username, password, reconnectPeriod: 0 });
  onTestFinished(() => client.endAsync(true));
  return client;
}

async function listed(id: string) {
  return (await bob.send('GET', `/api/devices?ids=${id}`)).body.rows[0];
}

beforeAll(async () => {
  site = await TestSite.start({
    settings: { broker: { acl: [{ users: ['bob'], access: 'subscribe', deny: 'private/#' }] } },
  });
  mesh = site.node;
  link = await logIn(mesh);
  ada = await addUser('ada', 'operator');
  bob = await addUser('bob', 'reader');
});

afterAll(() => site?.destroy());

describe('the console acts as its user', () => {
  it('names the user and the role', async () => {
    expect((await link.send('GET', '/api/session')).body).toMatchObject({ username: 'login link', role: 'operator' });
    expect((await bob.send('GET', '/api/session')).body).toMatchObject({ username: 'bob', role: 'reader' });
  });

  it('forwards to the gateway that is named, or to any', async () => {
    expect((await bob.send('GET', '/api/gateway/status')).body.id).toBe('gateway-1');
    expect((await bob.send('GET', '/api/gateway/dead-letters?gateway=gateway-1&limit=5')).body.total).toBe(0);
    expect((await bob.send('GET', '/api/gateway/status?gateway=nobody')).status).toBe(400);
    expect(await bob.send('GET', `${DEVICES}/nobody`)).toMatchObject({ status: 404, body: { code: 'NOT_FOUND' } });
  });

  it("enters changes in the audit log under the user's name", async () => {
    expect(await ada.send('POST', DISCARD, { ids: [7] })).toEqual({ status: 200, body: { discarded: 0 } });
    expect(await audited('dead-letter.discard')).toEqual([{ ids: [7], count: 1, by: 'ada', via: 'console' }]);
    expect((await link.send('POST', '/api/gateway/rollouts/9/halt', {})).status).toBe(404);
    expect(await audited('rollout.halt.failed')).toMatchObject([{ code: 'ROLLOUT_UNKNOWN', by: 'login link' }]);
    const shadow = await ada.send('POST', `${DEVICES}/pump/shadow`, { state: { desired: { rpm: 900 } } });
    expect(shadow.body.state.desired).toEqual({ rpm: 900 });
    expect(await audited('fleet.desired.set')).toMatchObject([{ by: 'ada' }]);
  });

  it('lets a reader change nothing', async () => {
    for (const path of [DISCARD, `${DEVICES}/pump/shadow`]) {
      const { status, body } = await bob.send('POST', path, { ids: 'all' });
      expect([path, status, body.code]).toEqual([path, 403, 'OPERATOR_REQUIRED']);
    }
  });

  it("refuses a change without the session's token, or from another origin", async () => {
    const { cookie, csrfToken } = ada;
    for (const headers of [
      { cookie },
      { cookie, 'x-csrf-token': link.csrfToken },
      { cookie, 'x-csrf-token': csrfToken, origin: 'http://localhost:1' },
    ]) {
      const response = await gatewayRequest(consoleUrlOf(mesh) + DISCARD, { headers, body: { ids: 'all' } });
      expect([response.status, (await response.json()).code]).toEqual([403, 'REFUSED_FOR_SAFETY']);
    }
  });

  it("reaches none of the site's secrets, whether the console or the gateway is asked", async () => {
    const credentials = consoleCredentials({ siteKey: readSecrets(mesh.dataDir)?.siteKey as string });
    const direct = async (url: string, user?: Delegation, keys: KeySource = { credentials }): Promise<number> => {
      const headers = user && { [DELEGATION_HEADER]: signDelegation(keys, user, { method: 'POST', url }) };
      const request = {
        account: ownLogin({ credentials }, 'console', 'console'),
        headers: headers ?? {},
        body: { ids: 'all' },
      };
      return (await gatewayRequest(mesh.endpoints.gateways[0]?.http + url, request)).status;
    };
    const operator = { username: 'ada', role: 'operator', isLocal: true } as const;
    for (const route of ['snapshot', 'key/rotate', 'signatures', 'device-passwords', 'accounts', 'authors']) {
      const url = `/v1/admin/${route}`;
      const statuses = [(await ada.send('POST', `/api/gateway${url}`, {})).status, await direct(url, operator)];
      expect([route, ...statuses]).toEqual([route, 403, 403]);
    }
    expect((await ada.send('GET', '/api/gateway/v1/admin/accounts')).status).toBe(403);
    const url = '/dead-letters/replay';
    expect(await direct(url, operator)).toBe(200);
    expect(await direct(url)).toBe(403);
    expect(await direct(url, { ...operator, username: 'bob' })).toBe(403);
    expect(await direct(url, { ...operator, username: 'nobody' })).toBe(403);
    expect(await direct(url, operator, { credentials: { ...credentials, sessionKey: credentials.password } })).toBe(
      403,
    );
  });
});

describe('devices', () => {
  it('adds one with the topics and settings of its firmware, and lists it before it reports', async () => {
    const { body } = await ada.send('POST', `${DEVICES}/plug`, { kind: 'tasmota' });
    expect(body.settings).toContain(`MqttUser plug; MqttPassword ${body.password}; Topic plug`);
    await eventually(async () => expect(await listed('plug')).toMatchObject({ readings: 0 }));
    expect((await bob.send('GET', '/api/mesh')).body.overview.devices).toMatchObject({ total: 1, silent: 0 });
    await (await connect(body)).publishAsync('tele/plug/SENSOR', '{"AM2301":{"Temperature":21.5}}', { qos: 1 });
    await eventually(async () => expect((await listed('plug')).values).toEqual({ temperature: 21.5 }));
    expect(await audited('device.add')).toEqual([
      { site: 'home', device: 'plug', kind: 'tasmota', by: 'ada', via: 'console' },
    ]);
  });

  it('refuses taken, reserved and invalid names, unknown devices and readers', async () => {
    for (const [session, path, body, code] of [
      [ada, 'plug', {}, 'ACCOUNT_EXISTS'],
      [ada, 'bob', {}, 'ACCOUNT_EXISTS'],
      [ada, 'console', {}, 'USAGE'],
      [ada, 'a%2Fb', {}, 'USAGE'],
      [ada, 'mesh', { kind: 'esphome' }, 'USAGE'],
      [ada, 'plug.child', {}, 'USAGE'],
      [ada, 'bob/rotate', {}, 'ACCOUNT_NOT_FOUND'],
      [ada, 'nobody/label', { label: 'x' }, 'ACCOUNT_NOT_FOUND'],
      [ada, 'plug/label', { label: '\u001b[2J' }, 'REQUEST_INVALID'],
      ...['other', 'plug/rotate', 'plug/label', 'plug/call'].map(
        (path) => [bob, path, {}, 'OPERATOR_REQUIRED'] as const,
      ),
    ] as const) {
      expect([path, (await session.send('POST', `${DEVICES}/${path}`, body)).body.code]).toEqual([path, code]);
    }
    expect((await bob.send('DELETE', `${DEVICES}/plug`)).body.code).toBe('OPERATOR_REQUIRED');
    expect((await ada.send('DELETE', `${DEVICES}/bob`)).body.code).toBe('ACCOUNT_NOT_FOUND');
  });

  it('shares labels and locations with the CLI and with backups', async () => {
    await ada.send('POST', `${DEVICES}/plug/label`, { label: 'Kühlschrank <2>', location: 'Hall' });
    await mesh.json('device', 'set', 'plug', '--location', 'Cellar');
    const expected = { label: 'Kühlschrank <2>', location: 'Cellar' };
    expect(await mesh.json('device', 'list')).toContainEqual(expect.objectContaining({ device: 'plug', ...expected }));
    await eventually(async () => expect(await listed('plug')).toMatchObject(expected));
    const snapshot = await gatewayRequest(`${mesh.endpoints.gateways[0]?.http}/v1/admin/snapshot`, {
      account: mesh.endpoints,
      body: {},
    });
    expect(await snapshot.text()).toContain(JSON.stringify(JSON.stringify(expected)));
    expect((await ada.send('POST', `${DEVICES}/plug/label`, { label: '' })).body).toEqual({
      site: 'home',
      device: 'plug',
      location: 'Cellar',
    });
  });

  it('calls a method, rotates the password and removes the device', async () => {
    const first = (await ada.send('POST', `${DEVICES}/fan`, {})).body;
    const fan = await connect(first);
    fan.on('message', (_topic, payload) => {
      const { id, params } = JSON.parse(payload.toString());
      fan.publish('mesh/v1/home/fan/reply', JSON.stringify({ id, result: params }));
    });
    await fan.subscribeAsync('mesh/v1/home/fan/cmd');
    await fan.publishAsync('mesh/v1/home/fan/availability', 'online', { qos: 1, retain: true });
    const call = { method: 'echo', params: { pin: 1234 }, id: 'c1' };
    expect((await ada.send('POST', `${DEVICES}/fan/call`, call)).body.result).toEqual({ pin: 1234 });
    expect(await audited('device.call')).toEqual([
      { site: 'home', device: 'fan', method: 'echo', id: 'c1', by: 'ada', via: 'console' },
    ]);

    const second = (await ada.send('POST', `${DEVICES}/fan/rotate`, {})).body;
    await expect(connect(first)).rejects.toThrow(/refused/);
    await connect(second);
    expect((await ada.send('DELETE', `${DEVICES}/fan`)).status).toBe(200);
    await expect(connect(second)).rejects.toThrow(/refused/);
    await eventually(async () => expect(await listed('fan')).toBeUndefined());
    expect([...(await audited('device.rotate')), ...(await audited('device.remove'))]).toMatchObject([
      { by: 'ada' },
      { by: 'ada' },
    ]);
  });
});

describe('metric settings', () => {
  it('correct the next reading, in the store and in the console, and are audited', async () => {
    const client = await connect(mesh.endpoints);
    const publish = (temperature: number) =>
      client.publishAsync('mesh/v1/home/cold-room/state', JSON.stringify({ temperature }), { qos: 1 });
    const views = async () => (await bob.send('GET', '/api/gateway/device-metrics?device=cold-room')).body;
    await publish(21.7);
    await eventually(async () => expect(await views()).toMatchObject([{ value: 21.7 }]));
    await mesh.json('metric', 'set', 'cold-room', 'temperature', '--offset', '-0.7');
    const range = { metric: 'temperature', min: -50 };
    expect((await bob.send('POST', `${DEVICES}/cold-room/metrics`, range)).status).toBe(403);
    await ada.send('POST', `${DEVICES}/cold-room/metrics`, range);
    await publish(-127);
    await publish(22.7);
    const settings = { offset: -0.7, min: -50 };
    await eventually(async () =>
      expect(await views()).toMatchObject([{ value: 22, raw: 22.7, outOfRange: 1, settings }]),
    );
    await eventually(async () => expect((await listed('cold-room')).values).toEqual({ temperature: 22 }));
    const query = `SELECT "temperature", "temperature~raw" FROM "reading" WHERE "device" = 'cold-room'`;
    const stored = async () => (await queryStore(mesh.endpoints, query))[0]?.values.map((row) => row.slice(1));
    await eventually(async () =>
      expect(await stored()).toEqual([
        [21.7, null],
        [null, -127],
        [22, 22.7],
      ]),
    );
    expect(await audited('metric.set')).toMatchObject([{ offset: -0.7 }, { min: -50, by: 'ada' }]);
    expect((await mesh.json('metric', 'clear', 'cold-room', 'temperature', '--min')).settings).toEqual({
      offset: -0.7,
    });
  });

  it('compute metrics, also for a virtual device, and are audited', async () => {
    const client = await connect(mesh.endpoints);
    const publish = (device: string, values: object) =>
      client.publishAsync(`mesh/v1/home/${device}/state`, JSON.stringify(values), { qos: 1 });
    const views = async () => (await bob.send('GET', '/api/gateway/device-metrics?device=yard')).body;
    await publish('polytunnel', { temperature: 25, humidity: 10 });
    await publish('yard', { temperature: 5 });
    await eventually(async () => expect(await views()).toMatchObject([{ value: 5 }]));
    const added = await mesh.json(
      'metric',
      'add',
      'polytunnel',
      'dew',
      '--formula',
      'round(dew_point(temperature, humidity), 1)',
    );
    expect(added).toMatchObject({ value: -8.8, unit: '°C' });
    const gain = { metric: 'gain', formula: 'temperature@polytunnel - temperature@yard' };
    expect((await bob.send('POST', `${DEVICES}/garden/metrics/add`, gain)).status).toBe(403);
    expect((await ada.send('POST', `${DEVICES}/garden/metrics/add`, gain)).body).toMatchObject({ value: 20 });
    await publish('polytunnel', { temperature: 50, humidity: 90 });
    const stored = async (metric: string) =>
      (await queryStore(mesh.endpoints, `SELECT last("${metric}") FROM "reading"`))[0]?.values[0]?.[1];
    await eventually(async () => expect(await stored('dew')).toBe(47.9));
    await eventually(async () => expect(await stored('gain')).toBe(45));
    await mesh.json('metric', 'remove', 'polytunnel', 'dew');
    expect(await mesh.json('metric', 'list', 'polytunnel')).toMatchObject([
      { metric: 'humidity' },
      { metric: 'temperature' },
    ]);
    await ada.send('POST', `${DEVICES}/garden/metrics/remove`, { metric: 'gain' });
    expect(await audited('metric.add')).toMatchObject([{ metric: 'dew' }, { ...gain, by: 'ada' }]);
    expect(await audited('metric.remove')).toHaveLength(2);
  });
});

describe('imported history', () => {
  it('is listed and charted without counting as a reading, until the device reports', async () => {
    const [file, atMs] = [join(mesh.dataDir, 'old.lp'), Date.now() - 5_000];
    writeFileSync(file, `temperature,sensor=shed value=4 ${atMs}000000\n`);
    await mesh.json('store', 'import', file);
    const history = { importedUntilMs: atMs, values: { temperature: 4 } };
    await eventually(async () =>
      expect(await listed('shed')).toMatchObject({ ...history, lastSeenMs: null, state: 'silent' }),
    );
    expect((await bob.send('GET', '/api/devices?ids=shed&show=silent')).body.rows).toEqual([]);
    const { points } = (await bob.send('GET', '/api/history?device=shed&metric=temperature')).body;
    expect(points).toEqual([[expect.any(Number), 4]]);
    expect(await mesh.json('device', 'show', 'shed')).toMatchObject({ importedUntilMs: atMs, metrics: history.values });
    // A device that was only imported must have no live state. Alert rules read only that, so none can fire for it.
    expect((await bob.send('GET', `${DEVICES}/shed`)).status).toBe(404);
    const client = await connect((await link.send('POST', `${DEVICES}/shed`, {})).body);
    await client.publishAsync('mesh/v1/home/shed/state', '{"temperature":5}', { qos: 1 });
    await eventually(async () =>
      expect(await listed('shed')).toMatchObject({ values: { temperature: 5 }, state: 'online' }),
    );
    expect(await listed('shed')).not.toHaveProperty('importedUntilMs');
  });
});

describe('topics', () => {
  const topicsOf = async (session: ConsoleSession, filter = '#'): Promise<Record<string, string | null>> => {
    const { topics } = (await session.send('GET', `/api/topics?${new URLSearchParams({ filter })}`)).body as TopicsView;
    return Object.fromEntries(topics.map(({ topic, input }) => [topic, input as string | null]));
  };

  it("shows only what the user's ACL allows, and which topics are stored", async () => {
    const client = await connect(mesh.endpoints);
    const publishAll = async (retain: boolean, last: string): Promise<void> => {
      for (const topic of ['private/a', 'tele/lamp/LWT', last])
        await client.publishAsync(topic, 'Online', { qos: 1, retain });
    };
    await publishAll(true, 'notes/retained');
    const common = { 'tele/lamp/LWT': 'tasmota', 'notes/retained': null };
    await eventually(async () => expect(await topicsOf(ada)).toMatchObject({ ...common, 'private/a': null }));
    await eventually(async () => expect(await topicsOf(bob)).toMatchObject(common));
    await publishAll(false, 'notes/live');
    await eventually(async () => expect(await topicsOf(bob)).toHaveProperty(['notes/live']));
    expect(Object.keys(await topicsOf(bob)).filter((topic) => /^(private|lattice\/v1)/.test(topic))).toEqual([]);
  });

  it("keeps the account records from operators too, though the console's own account reads them", async () => {
    const client = await connect(mesh.endpoints);
    await client.publishAsync('lattice/other', 'x', { qos: 1, retain: true });
    await eventually(async () => expect(await topicsOf(ada, 'lattice/#')).toHaveProperty(['lattice/other']));
    expect(Object.keys(await topicsOf(ada, 'lattice/#'))).toEqual(['lattice/other']);
    expect((await ada.send('GET', '/api/topics?filter=$share/g/a')).status).toBe(400);
  });

  it('decodes a message for a reader', async () => {
    const request = { topic: 'tele/lamp/SENSOR', payloadBase64: btoa('{"AM2301":{"Humidity":40}}') };
    expect((await bob.send('POST', '/api/gateway/decode', request)).body).toMatchObject({
      outcome: 'accepted',
      input: 'tasmota',
      devices: [{ device: 'lamp', fields: { humidity: 40 } }],
    });
  });
});

describe('unread topics', () => {
  const metricsOf = async (device: string) => (await link.send('GET', `${DEVICES}/${device}`)).body.metrics;

  it('are listed, and stored from the next message on', async () => {
    const client = await connect(await mesh.json('device', 'add', 'boiler', '--publish', 'boiler/#'));
    await client.publishAsync('boiler/flow', '131', { qos: 1 });
    const row = { topic: 'boiler/flow', account: 'boiler', count: 1, lastMs: expect.any(Number) };
    const [status, shown] = await Promise.all([
      lattice('status', '--data', mesh.dataDir),
      mesh.json('device', 'show', 'boiler'),
    ]);
    expect(status.stdout).toContain('Unread   not stored: boiler/flow (boiler)');
    expect(shown.unread).toEqual([{ ...row, sample: '131' }]);
    expect((await bob.send('GET', '/api/gateway/inputs')).body.unread).toEqual([row]);
    const request = { rule: { topic: 'boiler/flow' }, dryRun: true };
    expect((await bob.send('POST', '/api/gateway/inputs/add', request)).body.code).toBe('OPERATOR_REQUIRED');
    expect((await ada.send('POST', '/api/gateway/inputs/add', request)).body.rule.metric).toBe('flow');

    const added = await mesh.json('input', 'add', 'boiler/flow', '--metric', 'temperature', '--unit', 'temperature=°F');
    expect(added.previews).toMatchObject([
      { result: { devices: [{ device: 'boiler', fields: { temperature: 55 } }] } },
    ]);
    await client.publishAsync('boiler/flow', '140', { qos: 1 });
    await eventually(async () => expect(await metricsOf('boiler')).toEqual({ temperature: 60 }));
    expect((await bob.send('GET', '/api/gateway/inputs')).body).toMatchObject({ rules: { length: 1 }, unread: [] });
    expect(await audited('input.add')).toMatchObject([{ topic: 'boiler/flow', format: 'value', by: 'operator' }]);

    await ada.send('POST', '/api/gateway/inputs/remove', { topic: 'boiler/flow' });
    expect((await bob.send('GET', '/api/gateway/inputs')).body).toMatchObject({ rules: [], unread: [row] });
  });

  it('include those that a device with discovery has not announced', async () => {
    const { body: login } = await ada.send('POST', `${DEVICES}/dtu`, { kind: 'homeassistant' });
    const client = await connect(login);
    const unread = async () => (await ada.send('GET', '/api/gateway/inputs')).body.unread.filter(isOfDtu);
    const isOfDtu = ({ account }: { account: string }): boolean => account === 'dtu';
    for (const topic of ['dtu/power', 'dtu/spare']) await client.publishAsync(topic, '7', { qos: 1 });
    await eventually(async () => expect(await unread()).toHaveLength(2));
    const config = { stat_t: 'dtu/power', uniq_id: 'p', dev_cla: 'power', unit_of_meas: 'W' };
    await client.publishAsync('homeassistant/sensor/dtu/power/config', JSON.stringify(config), { qos: 1 });
    await eventually(async () => expect(await unread()).toMatchObject([{ topic: 'dtu/spare', sample: '7' }]));
  });
});

describe('a session follows its account', () => {
  it('loses its permissions when the user is demoted, and ends when the user is removed', async () => {
    const accounts = `${mesh.endpoints.gateways[0]?.http}/v1/admin/accounts`;
    const { records } = await (await gatewayRequest(accounts, { account: mesh.endpoints })).json();
    const record = { ...Object.fromEntries(records)['ada'], role: 'reader', updatedMs: Date.now() };
    await gatewayRequest(accounts, { account: mesh.endpoints, body: { name: 'ada', record } });
    await eventually(async () => expect((await ada.send('GET', '/api/session')).body.role).toBe('reader'));
    expect((await ada.send('POST', DISCARD, { ids: 'all' })).body.code).toBe('OPERATOR_REQUIRED');
    await mesh.json('user', 'remove', 'ada', '--yes');
    await eventually(async () => expect((await ada.send('GET', '/api/gateway/status')).status).toBe(401));
  });
});

describe('after a restart', () => {
  it('lists the latest values with their original time, even those of a retained reading', async () => {
    const client = await connect((await link.send('POST', `${DEVICES}/cellar`, {})).body);
    const topic = 'mesh/v1/home/cellar/state';
    await client.publishAsync(topic, '{"humidity":70}', { qos: 1 });
    await client.publishAsync(topic, '{"temperature":9}', { qos: 1, retain: true });
    const values = { humidity: 70, temperature: 9 };
    await eventually(async () => expect((await link.send('GET', `${DEVICES}/cellar`)).body.metrics).toEqual(values));
    await mesh.interrupt();
    await site.clock.advance(1_000);
    const stoppedMs = Date.now();
    await mesh.up();
    await eventually(async () => expect(await listed('cellar')).toMatchObject({ values, state: 'online' }));
    expect((await listed('cellar')).lastSeenMs).toBeLessThan(stoppedMs);
    expect(await listed('fan')).toBeUndefined();
  });
});
