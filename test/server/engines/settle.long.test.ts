import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { writeMirrored } from '../../../core/base/files/index.ts';
import {
  endpointsOf,
  loadSecrets,
  loadSettings,
  meshConfigs,
  planMesh,
  portsOf,
  readEngines,
  type SettingsFile,
  saveEndpoints,
  saveEngines,
  siteEngines,
} from '../../../core/site/local-mesh/index.ts';
import type { EngineOptions } from '../../../server/engines/options.ts';
import { adoptEngines, withEngineOptions } from '../../../server/engines/settle.ts';
import { freePort } from '../../support/free-port.ts';

type Reply = [status: number, body?: string, headers?: Record<string, string>];

const NO_ROWS: Reply = [200, '{"results":[{"statement_id":0}]}'];
const TOKEN = { LATTICE_STORE_TOKEN: 'a-secret' };
const servers: Server[] = [];
let dataDir: string;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'lattice-engines-'));
});
afterEach(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
  rmSync(dataDir, { recursive: true });
});

async function mock(routes: Record<string, Reply>, isAllowed = (_request: IncomingMessage) => true): Promise<string> {
  const server = createServer((request, response) => {
    const reply = isAllowed(request) ? routes[request.url?.split('?')[0] ?? ''] : ([401] satisfies Reply);
    const [status, body, headers] = reply ?? [404, 'not found'];
    request.resume().on('end', () => response.writeHead(status, headers).end(body));
  });
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const influx2 = () =>
  mock(
    { '/ping': [204, '', { 'x-influxdb-version': 'v2.7.11' }], '/api/v2/write': [204], '/query': NO_ROWS },
    ({ url, headers }) => url === '/ping' || headers.authorization === 'Token a-secret',
  );
const choose = (options: EngineOptions, env = {}, sections: SettingsFile['sections'] = {}) =>
  withEngineOptions(dataDir, { ...loadSettings(dataDir), sections }, options, { env });
const storeOf = async (options: EngineOptions, env = {}) => siteEngines(await choose(options, env)).store;

async function started(settings: SettingsFile) {
  const layout = planMesh({ brokers: 1, gateways: 1, devices: 0, demo: false, engines: siteEngines(settings) });
  const secrets = await loadSecrets(dataDir);
  const endpoints = endpointsOf(layout, { secrets, dataDir, pidOf: () => 1 });
  await saveEndpoints(dataDir, endpoints);
  return { layout, endpoints, configs: meshConfigs(layout, secrets, dataDir) };
}

describe('--store', () => {
  it('does not switch the site back after another node has switched it, unless it is given anew', async () => {
    const options = { store: await influx2(), storeOrg: 'home' };
    const start = async (given: EngineOptions) => {
      const settings = await choose(given, TOKEN);
      return { notes: await adoptEngines(dataDir, settings), url: siteEngines(settings).store?.url };
    };
    expect(await start(options)).toEqual({ notes: [], url: options.store });
    await saveEngines(dataDir, { ...readEngines(dataDir), store: { chosenMs: Date.now() + 1_000 } });
    const ignored = { notes: [expect.stringContaining('is ignored')], url: undefined };
    expect([await start(options), await start(options)]).toEqual([ignored, ignored]);
    expect(await start({})).toEqual({ notes: [], url: undefined });
    expect(await start(options)).toEqual({ notes: [], url: options.store });
  });

  it('ignores an outdated --store-database too, but not a changed one', async () => {
    const options = { store: await influx2(), storeOrg: 'home', storeDatabase: 'sensors' };
    await adoptEngines(dataDir, await choose(options, TOKEN));
    const saved = readEngines(dataDir);
    const target = { ...saved.store!.target!, database: 'other', bucket: 'other' };
    await saveEngines(dataDir, { ...saved, store: { chosenMs: Date.now() + 1_000, target } });
    expect(await storeOf(options, TOKEN)).toMatchObject({ database: 'other' });
    expect(await storeOf({ ...options, storeDatabase: 'lattice' }, TOKEN)).toMatchObject({ database: 'lattice' });
  });

  it('detects InfluxDB 2 and 3', async () => {
    const options = { store: await influx2(), storeOrg: 'home', storeDatabase: 'sensors' };
    expect(await storeOf(options, TOKEN)).toMatchObject({
      driver: 'influx',
      bucket: 'sensors',
      org: 'home',
      token: 'a-secret',
    });
    const store = await mock({ '/ping': [200, '{"version":"3.1.0"}'], '/api/v2/write': [204], '/query': NO_ROWS });
    expect(await storeOf({ store })).toMatchObject({ driver: 'influx', bucket: 'lattice' });
  });

  it('needs the query URL of a VictoriaMetrics cluster, and tries it', async () => {
    const store = `${await mock({ '/insert/0/influx/write': [204] })}/insert/0/influx`;
    const select = await mock({ '/select/0/prometheus/api/v1/export': [200, ''] });
    await expect(storeOf({ store })).rejects.toThrow(/Add --store-query-url/);
    await expect(storeOf({ store, storeQueryUrl: select })).rejects.toThrow(/does not answer MetricsQL \(HTTP 404\)/);
    const queryUrl = `${select}/select/0/prometheus`;
    expect(await storeOf({ store, storeQueryUrl: queryUrl })).toMatchObject({ driver: 'victoriametrics', queryUrl });
  });

  it('names the cause of a failure, and never the password', async () => {
    const store = await influx2();
    const faults: [EngineOptions, object, string, RegExp][] = [
      [{ store }, {}, 'STORE_AUTH', /needs credentials.*LATTICE_STORE_TOKEN/],
      [{ store: store.replace('//', '//ada:hunter2@') }, {}, 'STORE_AUTH', /refused the login of ada/],
      [{ store }, { LATTICE_STORE_TOKEN: 'hunter2' }, 'STORE_AUTH', /refused the token/],
      [{ store: await mock({}) }, {}, 'STORE_MISCONFIGURED', /neither InfluxDB nor VictoriaMetrics/],
      [{ store: `http://ada:hunter2@127.0.0.1:${await freePort()}` }, {}, 'STORE_UNREACHABLE', /ECONNREFUSED/],
      [{ store: 'ada:hunter2@db:8086' }, {}, 'USAGE', /needs an http or https URL/],
      [{ storeDriver: 'influx' }, {}, 'USAGE', /need --store URL/],
      [{ etcd: 'http://127.0.0.1:1,' }, {}, 'USAGE', /--etcd needs an http/],
    ];
    for (const [options, env, code, message] of faults) {
      const error = await choose(options, env).catch((thrown) => thrown);
      expect(error.code).toBe(code);
      expect(error.toLine()).toMatch(message);
      expect(error.toLine()).not.toMatch(/hunter2|gateways buffer/);
      if (code !== 'USAGE') expect(error.remedy).toContain('The site was not started.');
    }
  });

  it('is remembered with its credentials, and not tried again', async () => {
    const store = await influx2();
    await adoptEngines(dataDir, await choose({ store }, TOKEN));
    servers[0]?.close().closeAllConnections();
    for (const options of [{}, { store }])
      expect(await storeOf(options)).toMatchObject({ url: store, token: 'a-secret' });
    expect(await storeOf({ store: 'embedded' })).toBeUndefined();
  });
});

describe('engines in the settings', () => {
  const sections = { gateway: { store: { driver: 'victoriametrics', url: 'http://ada:hunter2@127.0.0.1:8086' } } };

  it("switch the console and the endpoints, and free the store's port", async () => {
    const { layout, endpoints, configs } = await started(await choose({}, {}, sections));
    expect(endpoints.store).toEqual({ driver: 'victoriametrics', url: 'http://127.0.0.1:8086', db: 'lattice', pid: 0 });
    expect(configs.find(({ kind }) => kind === 'console')?.config['store']).toMatchObject(sections.gateway.store);
    expect(portsOf(layout).map(({ port }) => port)).not.toContain(8086);
  });

  it('conflict with the option, and their absence is reported', async () => {
    await expect(choose({ store: 'embedded' }, {}, sections)).rejects.toThrow(/sets gateway.store/);
    const settings = await choose({}, {}, sections);
    expect(await adoptEngines(dataDir, settings, 30)).toEqual([expect.stringMatching(/--keep-days.*-retentionPeriod/)]);
    await started(settings);
    expect(await adoptEngines(dataDir, await choose({}))).toEqual([
      expect.stringContaining('now the embedded one, instead of VictoriaMetrics at http://127.0.0.1:8086'),
    ]);
  });
});

it('does not leave the KV store behind in Raft unless it is forced to', async () => {
  await started(await choose({}));
  await expect(choose({ etcd: 'http://127.0.0.1:1' })).rejects.toMatchObject({ code: 'REFUSED_FOR_SAFETY' });
});

it("removes the gateways' shard maps and their mirrors when the coordinator changes", async () => {
  const raft = await choose({});
  await started({
    ...raft,
    sections: { gateway: { agreement: { driver: 'etcd', endpoints: ['http://127.0.0.1:1'] } } },
  });
  const folder = join(dataDir, 'gateway-1');
  mkdirSync(folder);
  await writeMirrored(join(folder, 'shards.json'), '{}');
  expect(await adoptEngines(dataDir, raft)).toEqual([expect.stringContaining('through Raft')]);
  expect(readdirSync(folder)).toEqual([]);
});

describe('--zookeeper', () => {
  const zookeeper = {
    endpoints: ['127.0.0.1:1', '[::1]:2181'],
    path: '/apps/site-1234',
    username: 'ada',
    password: 'hunter2',
  };
  const onZooKeeper = async (): Promise<void> => {
    await adoptEngines(dataDir, { ...loadSettings(dataDir), engines: { zookeeper } });
    await started(loadSettings(dataDir));
  };

  it('is remembered with its chroot and credentials, and reaches the gateways', async () => {
    await onZooKeeper();
    const same = ['127.0.0.1:1, [::1]', '127.0.0.1:1,[::1]:2181/apps/'].map((hosts) => ({ zookeeper: hosts }));
    for (const options of [{}, { etcd: 'off' }, ...same])
      expect((await choose(options)).engines).toEqual({ zookeeper });
    const { endpoints, configs } = await started(await choose({}));
    expect(endpoints.zookeeper).toEqual(zookeeper.endpoints);
    const gateway = configs.find(({ kind }) => kind === 'gateway');
    expect(gateway?.config['agreement']).toMatchObject({ driver: 'zookeeper', ...zookeeper });
  });

  it('does not leave the KV store behind', async () => {
    await onZooKeeper();
    for (const options of [{ zookeeper: 'off' }, { etcd: 'http://127.0.0.1:1' }, { zookeeper: '127.0.0.1:1/other' }])
      await expect(choose(options)).rejects.toMatchObject({ code: 'REFUSED_FOR_SAFETY' });
    expect((await choose({ zookeeper: 'off', forceLayout: true })).engines).toEqual({});
  });

  it('names the cause of a failure, and never the password', async () => {
    const faults: [EngineOptions, string, RegExp][] = [
      [{ zookeeper: '127.0.0.1:1', etcd: 'http://127.0.0.1:1' }, 'USAGE', /not both/],
      [{ zookeeper: 'http://127.0.0.1:1' }, 'USAGE', /needs HOST:PORT/],
      [{ zookeeper: 'ada:hunter2@127.0.0.1:1' }, 'USAGE', /needs HOST:PORT/],
      [{ zookeeper: '127.0.0.1:1,' }, 'USAGE', /needs HOST:PORT/],
      [{ zookeeper: '127.0.0.1:70000' }, 'USAGE', /port from 1 to 65535/],
      [{ zookeeper: '127.0.0.1:1/a,127.0.0.1:2/a' }, 'USAGE', /path must be/],
      [{ zookeeper: `127.0.0.1:${await freePort()}` }, 'ZOOKEEPER_UNAVAILABLE', /ECONNREFUSED/],
      [{ zookeeper: new URL(await mock({})).host }, 'ZOOKEEPER_UNAVAILABLE', /not ZooKeeper's/],
    ];
    for (const [options, code, message] of faults) {
      const error = await choose(options).catch((thrown) => thrown);
      expect(error).toMatchObject({ code, message: expect.stringMatching(message) });
      expect(error.toLine()).not.toContain('hunter2');
    }
  });
});
