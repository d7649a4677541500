import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getCACertificates } from 'node:tls';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { OPERATIONS } from '../../core/operations/index.ts';
import { PROTOCOL_HEADER, PROTOCOL_VERSION } from '../../core/protocol/versions.ts';
import { connect, defineDevice, openSite, type Site } from '../../library/index.ts';
import { GATEWAY_OPERATIONS } from '../docs/reference/gateway-routes.ts';
import { eventually } from '../support/eventually.ts';
import { freePort } from '../support/free-port.ts';
import { TestCommand, TestNode } from '../support/in-process/index.ts';

const folder = mkdtempSync(join(tmpdir(), 'lattice-open-site-'));
let node: TestNode;
let site: Site;
let reader: { apiUrl: string; username: string; password: string };
let operator: typeof reader;

beforeAll(async () => {
  node = await TestNode.start();
  const { gateways, username, password } = node.endpoints;
  operator = { apiUrl: gateways[0].http, username, password };
  site = await openSite({ dataDir: node.dataDir });
  reader = await node.json('user add rita --device hive-* --all-urls');
});
afterEach(() => void vi.unstubAllEnvs());
afterAll(async () => {
  await site?.close();
  await node?.destroy();
  rmSync(folder, { recursive: true });
});

const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'no error',
    ({ code }) => code,
  );

it('reaches every operation, and no key of a query hides one of the path or body', () => {
  expect(GATEWAY_OPERATIONS.filter((op) => !OPERATIONS.includes(op)).map(({ name }) => name)).toEqual([]);
  expect(Object.values(site.api).flatMap(Object.values)).toHaveLength(OPERATIONS.length);
  const clashes = OPERATIONS.filter(({ path, query, body }) => {
    const keys = [
      ...(path.match(/(?<=:)\w+/g) ?? []),
      ...[query, body].flatMap((each) => Object.keys(each?.shape ?? {})),
    ];
    return new Set(keys).size < keys.length || (query && !query.shape);
  });
  // Its body's `revision` is the console's form of the same check.
  expect(clashes.map(({ name }) => name)).toEqual(['POST /automations']);
});

it("reads, calls, configures and switches a definition's device, and watches it", async () => {
  const heater = { isOn: false };
  const hive = defineDevice({
    metrics: { weight: { unit: 'kg' } },
    settings: { tareKg: 0, intervalMs: 200 },
    start: ({ settings }) => ({
      read: () => ({ weight: 40 - settings.tareKg }),
      switches: { heater: (isOn) => (heater.isOn = isOn) },
      methods: { feed: ({ grams }) => ({ fed: grams }) },
      onSettings({ tareKg }) {
        if (tareKg < 0) throw new Error('Must not be negative.');
      },
    }),
  });
  const running = await connect(hive, { ...(await node.json('device add hive-7')), dataDir: join(folder, 'hive') });
  onTestFinished(() => running.close());
  const device = site.device<typeof hive>('hive-7');
  await eventually(async () => expect((await device.get()).values).toEqual({ weight: 40, heater: false }));

  expect(await device.call('feed', { grams: 5 })).toEqual({ fed: 5 });
  expect(await codeOf(device.call('swarm'))).toBe('DEVICE_METHOD_UNKNOWN');
  expect((await device.configure({ tareKg: 2 })).desired).toEqual({ tareKg: 2 });
  await eventually(async () => expect(await device.settings()).toMatchObject({ reported: { tareKg: 2 }, refused: [] }));
  await device.configure({ tareKg: -1 });
  await eventually(async () =>
    expect(await device.settings()).toMatchObject({ pending: { tareKg: -1 }, refused: [{ setting: 'tareKg' }] }),
  );
  await device.switch('heater', 'on');
  await eventually(() => expect(heater.isOn).toBe(true));
  expect(await device.switches()).toMatchObject([{ switch: 'hive-7:heater', state: 'on' }]);

  await device.label({ location: 'Orchard' });
  expect(await Array.fromAsync(site.devices.list({ where: 'location=Orchard' }))).toMatchObject([{ device: 'hive-7' }]);
  await site.alerts.add({ name: 'light', when: 'weight < 50', where: ['location=Orchard'] });
  await eventually(async () => expect(await Array.fromAsync(site.alerts.active())).toMatchObject([{ rule: 'light' }]));
  await eventually(async () => expect(await Array.fromAsync(site.alerts.history({ rule: 'light' }))).toHaveLength(1));
  await site.alerts.remove({ name: 'light' });

  await running.close();
  await eventually(async () => {
    const { rows } = await site.history({ devices: ['hive-7'] });
    expect(rows).not.toEqual([]);
    expect(await Array.fromAsync(site.readings({ devices: ['hive-7'] }))).toEqual(rows);
  });
});

it('lists each device once, although the loop takes them out of the selection', async () => {
  const names = Array.from({ length: 205 }, (_, at) => `box-${String(at).padStart(3, '0')}`);
  await site.api.deviceBatches.apply({ rows: names.map((device) => ({ device, location: 'Shed' })) });
  const namesOf = (selection: object) => Array.fromAsync(site.devices.list(selection), ({ device }) => device);
  expect(await namesOf({ where: 'location=Shed', offset: 1, limit: 202, order: 'desc' })).toEqual(
    names.toReversed().slice(1, 203),
  );
  expect(await namesOf({ where: 'location=Shed', limit: 2 })).toEqual(names.slice(0, 2));
  const seen: string[] = [];
  for await (const { device } of site.devices.list({ where: 'location=Shed' }))
    if (seen.push(device) < 4) await site.device(device).label({ location: 'Barn' });
  expect(seen).toEqual(names);
});

it('has coded errors, and keeps to the rights of its login', async () => {
  await node.json('device add safe');
  await using own = await openSite(reader);
  expect(await codeOf(own.device('safe').get())).toBe('ACCOUNT_NOT_FOUND');
  expect(await codeOf(own.users.list())).toBe('OUT_OF_SCOPE');
  expect((await site.users.list()).map(({ username }) => username)).toContain('rita');
  expect(await site.device('safe').settings()).toEqual({ desired: {}, reported: {}, pending: {}, refused: [] });
  expect(await codeOf(site.device('nobody').settings())).toBe('ACCOUNT_NOT_FOUND');
  expect(await codeOf(site.devices.get({ device: 'nobody' }))).toBe('NOT_FOUND');
  expect(await codeOf(site.devices.list({ wher: 'location=Shed' }).next())).toBe('REQUEST_INVALID');
  expect(await codeOf(site.alerts.remove({ name: '..' }))).toBe('REQUEST_INVALID');
  expect(await codeOf(site.history({ device: 'safe' }))).toBe('CONFIG_INVALID');
  expect(await codeOf(openSite({ ...reader, password: 'wrong' }))).toBe('AUTH_FAILED');
  await own.close();
  expect(await codeOf(own.device('safe').get())).toBe('USAGE');
});

it('finds its login in the environment, or where `lattice login` saved it, and trusts the CA only for itself', async () => {
  const trusted = getCACertificates();
  const userOf = async (login?: object) => {
    await using opened = await openSite(login);
    return (await codeOf(opened.users.list())) === 'OUT_OF_SCOPE' ? 'rita' : 'operator';
  };
  vi.stubEnv('XDG_CONFIG_HOME', folder);
  expect(await userOf({ ...operator, ca: node.endpoints.ca })).toBe('operator');
  expect(getCACertificates()).toEqual(trusted);
  expect(await codeOf(openSite({ context: 'barn' }))).toBe('USAGE');

  vi.stubEnv('LATTICE_PASSWORD', reader.password);
  const { code, stderr } = await new TestCommand(['login', reader.apiUrl, '--username', 'rita']).ended;
  expect(code, stderr).toBe(0);
  expect(await codeOf(openSite())).toBe('CONFIG_INVALID');
  vi.stubEnv('LATTICE_PASSWORD', undefined);
  expect(await userOf()).toBe('rita');
  expect(await codeOf(openSite({ username: 'operator' }))).toBe('CONFIG_INVALID');

  vi.stubEnv('LATTICE_URL', operator.apiUrl).stubEnv('LATTICE_USERNAME', operator.username);
  vi.stubEnv('LATTICE_PASSWORD', operator.password);
  expect(await userOf()).toBe('operator');
  writeFileSync(join(folder, 'rita.json'), `\ufeff${JSON.stringify(reader, null, 2).replaceAll('\n', '\r\n')}`);
  for (const login of [join(folder, 'rita.json'), JSON.stringify(reader)]) {
    vi.stubEnv('LATTICE_LOGIN', login);
    expect(await userOf()).toBe('rita');
  }
});

it('moves on from a gateway that is down or has no quorum, repeats no change, and can be aborted', async () => {
  const asked: string[] = [];
  const hanging = Promise.withResolvers<void>();
  const server = createServer(({ method, url }, response) => {
    asked.push(`${method} ${url}`);
    response.setHeader(PROTOCOL_HEADER, PROTOCOL_VERSION);
    if (url === '/v1/admin/site') return response.end(JSON.stringify(description));
    if (url === '/jobs') return hanging.resolve();
    if (method === 'POST') return response.destroy();
    return response.writeHead(503).end('{"code":"COORDINATION_UNAVAILABLE"}');
  });
  const description = await site.api.site.describe();
  const [down, port] = [await freePort(), await freePort()];
  await new Promise((resolve) => server.listen(port, '127.0.0.1', resolve));
  onTestFinished(() => void server.close().closeAllConnections());
  const apiUrls = [`http://127.0.0.1:${down}`, `http://127.0.0.1:${port}`, operator.apiUrl];
  const open = () => openSite({ ...operator, apiUrl: undefined, apiUrls });

  await using first = await open();
  expect(await first.alerts.rules()).toEqual(await site.alerts.rules());
  await first.settings.get();
  expect(asked).toEqual(['GET /v1/admin/site', 'GET /alerts/rules']);

  await node.json('device add shed');
  await using second = await open();
  expect(await codeOf(second.api.notes.add({ device: 'shed', text: 'Fed' }))).toBe('COORDINATION_TIMEOUT');
  expect(await site.api.notes.list({ device: 'shed' })).toEqual([]);

  await using third = await open();
  const [abort, reason] = [new AbortController(), new Error('enough')];
  void hanging.promise.then(() => abort.abort(reason));
  await expect(third.api.gateway.jobs({}, { signal: abort.signal })).rejects.toBe(reason);
});

it('leaves a node that hangs, long before a request times out, and however short the deadlines are', async () => {
  const description = await site.api.site.describe();
  const server = createServer(({ url }, response) => {
    if (url === '/v1/admin/site')
      response.setHeader(PROTOCOL_HEADER, PROTOCOL_VERSION).end(JSON.stringify(description));
  });
  const port = await freePort();
  await new Promise((resolve) => server.listen(port, '127.0.0.1', resolve));
  onTestFinished(() => void server.close().closeAllConnections());
  const login = { ...operator, apiUrl: undefined, apiUrls: [`http://127.0.0.1:${port}`, operator.apiUrl] };
  await using patient = await openSite(login);
  await using hasty = await openSite(login);
  const rules = await site.alerts.rules();
  expect(
    await Promise.all([
      patient.alerts.rules({}, { timeoutMs: 3_600_000 }),
      eventually(() => hasty.alerts.rules({}, { signal: AbortSignal.timeout(1_000) })),
    ]),
  ).toEqual([rules, rules]);
});

it('gets an input error for a malformed body on every route', async () => {
  const codes = new Set<string>();
  for (const { name, method, path, body } of GATEWAY_OPERATIONS) {
    if (body === undefined || path.startsWith('/pi/')) continue;
    for (const [type, text] of [
      ['application/json', '{"name":'],
      ['application/json', '[7]'],
      ['text/xml', '<a/>'],
    ]) {
      const request = { account: operator, method, headers: { 'content-type': type }, body: Buffer.from(text) };
      const response = await gatewayRequest(
        operator.apiUrl + path.replace(':site', 'home').replace(/:\w+/g, 'a'),
        request,
      );
      const { code } = await response.json();
      codes.add(response.status < 500 && /_INVALID$|^USAGE$/.test(code) ? 'input' : `${name} ${text}: ${code}`);
    }
  }
  expect([...codes]).toEqual(['input']);
});
