import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { FastifyInstance } from 'fastify';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { cleanup, connect, SITE, SITE_KEY, startBroker } from '../broker/support/harness.ts';
import { FACTS, GREENHOUSE, STAFF, scopeWriter } from '../broker/support/scopes.ts';
import { gatewayAt, OPERATOR } from '../gateway/lone-gateway.ts';
import { startGroup } from '../store/group/stores.ts';
import { PASSWORD, startEmbedded, USERNAME } from '../store/servers.ts';
import { eventually } from '../support/eventually.ts';
import { TestClock } from '../support/in-process/index.ts';

const OWNER = { username: USERNAME, password: PASSWORD };
const posts = (prefix: string, names: string): string[] => names.split(' ').map((name) => `POST ${prefix}/${name}`);
/** Which HTTP routes of a broker and a store admit a user who is limited to some devices. The test fails if a route is not listed. */
const RULES = {
  broker: { admit: ['GET /health'], refuse: ['GET /metrics', 'GET /retained'] },
  store: {
    admit: ['GET /ping', 'GET /health', 'GET /query', 'POST /query'],
    refuse: [
      ...[
        'GET /metrics',
        'GET /store/export',
        'POST /store/scan',
        'GET /store/damage',
        'GET /store/size',
        'GET /store/space',
      ],
      'GET /store/days',
      'GET /store/snapshot',
      'GET /store/damage/holes',
      'POST /store/damage/hours',
      ...posts('', 'write api/v2/write'),
      ...posts('/store', 'backup changes check compact damage/accept erase move'),
      ...posts('/store', 'rollups snapshot snapshot/saved space watch'),
      ...posts('/store/group', 'schema series columns folds ends change write behind complete'),
    ],
  },
};

beforeAll(() => void TestClock.install());
afterAll(() => TestClock.current?.uninstall());

async function call(url: string, { username, password } = STAFF, body?: string) {
  const headers = { authorization: basicAuthHeader(username, password), 'content-type': 'application/json' };
  const response = await fetch(url, { headers, ...(body !== undefined && { method: 'POST', body }) });
  return { status: response.status, text: await response.text() };
}
const query = async (url: string, q: string, login = STAFF, rest = 'db=all'): Promise<string> =>
  (await call(`${url}/query?${rest}&q=${encodeURIComponent(q)}`, login)).text;
const following = (port: number) => ({ site: SITE, siteKey: SITE_KEY, brokers: [`mqtt://127.0.0.1:${port}`] });

async function withRoutes<T>(start: () => Promise<T>): Promise<[T, Set<string>]> {
  const routes = new Set<string>();
  const listen = (message: unknown): unknown =>
    (message as { fastify: FastifyInstance }).fastify.addHook('onRoute', ({ method, url }) => {
      for (const each of [method].flat()) if (each !== 'HEAD') routes.add(`${each} ${url}`);
    });
  subscribe('fastify.initialization', listen);
  return [await start().finally(() => unsubscribe('fastify.initialization', listen)), routes];
}

it('shows no trace of a hidden device on any route of a broker or a store', async () => {
  const [{ port, broker }, ofBroker] = await withRoutes(() => startBroker({ metrics: { port: 0 } }));
  const [group, ofStore] = await withRoutes(() => startGroup(2, { copies: 1 }, following(port)));
  cleanup(group.stop);
  const url = group.urls[0] as string;
  const { setFacts, setScope } = await scopeWriter(port);
  await setScope({ ...GREENHOUSE, sites: ['*ho*'] });
  await eventually(async () => expect(await query(url, 'SHOW SERIES')).toContain('no gateway has reported'));
  await setFacts({ ...FACTS, sites: ['shop', 'barn'] });

  // The model: a scoped user's results are those of a database that never had the hidden data.
  const lines = (tags: string, at: number): string[] => [
    ...[1, 2, 3].map((time) => `reading,${tags} temperature=${at * 7 + time},gain=${at} ${time * 60 + at}`),
    `lattice_consumption,${tags},metric=energy amount=${at} 60`,
  ];
  const visible = ['bench', 'pump_1', 'pump_2', 'hub.soil'].flatMap((name, at) =>
    lines(`site=home,device=${name}`, at),
  );
  visible.push('reading,site=home,device=mixed temperature=5 70', ...lines('site=shop,device=till', 9));
  visible.push('lattice_sensors,site=shop list_device="till" 60');
  const hidden = [
    ...lines('site=hothouse,device=vault', 50),
    ...['home', 'barn'].map((site) => `lattice_sensors,site=${site} list_device="vault" 60`),
    ...['site=home,device=vault,vault=1', 'site=home,device=vault2', 'site=vault,device=bench', 'site=home'].flatMap(
      (tags) => lines(tags, 50),
    ),
    'reading,site=home,device=mixed gain=666,gain~raw=666,gain_max=666 70',
    'lattice_consumption,site=home,device=mixed,metric=gain amount=666 60',
    'vault,site=home,device=bench temperature=666 60',
  ];
  for (const [db, points] of Object.entries({ all: [...hidden, ...visible], model: visible })) {
    await query(url, `CREATE DATABASE "${db}"`, OWNER);
    expect((await call(`${url}/write?db=${db}&precision=s`, OWNER, points.join('\n'))).status).toBe(204);
  }
  await eventually(async () => expect(await query(url, 'SHOW SERIES')).toContain('bench'));
  const fields = [
    'temperature, device',
    'gain',
    'mean(temperature)',
    'last(temperature)',
    'max(gain)',
    'median(gain)',
    'sum(amount)',
  ];
  const clauses = ['', 'GROUP BY *', "WHERE device = 'vault'", "WHERE device = 'bench' OR gain > 1"];
  const statements = [
    'SELECT list_device FROM lattice_sensors',
    ...['value', 'usage'].flatMap((view) =>
      ['SELECT *', 'SELECT sum(*)', 'SHOW SERIES', 'SHOW FIELD KEYS'].map((what) => `${what} FROM lattice_${view}`),
    ),
    "SHOW MEASUREMENTS WHERE label = 'vault'",
    ...fields.flatMap((field) => clauses.map((clause) => `SELECT ${field} FROM /./ ${clause}`)),
    'SELECT mean(temperature) FROM reading WHERE time >= 0 AND time < 5m GROUP BY time(1m), device',
    'SELECT max(x) FROM (SELECT gain * 2 AS x FROM reading GROUP BY device)',
    ...['"gain~raw"', 'gain_max', 'DISTINCT gain'].map(
      (field) => `SELECT ${field} FROM reading WHERE device = 'mixed'`,
    ),
    ...['SERIES', 'SERIES WHERE time > 0', 'MEASUREMENTS', 'TAG KEYS', 'TAG VALUES FROM reading WITH KEY =~ /./'].map(
      (what) => `SHOW ${what}`,
    ),
  ];
  for (const own of [false, true]) {
    for (const q of statements) {
      const [seen, model] = await Promise.all([
        query(url, q, STAFF, `db=all&own=${own}`),
        query(url, q, OWNER, `db=model&own=${own}`),
      ]);
      expect(seen, q).not.toMatch(/vault|error/);
      expect(JSON.parse(seen).results[0].series, q).toEqual(JSON.parse(model).results[0].series);
    }
  }
  expect(await query(url, 'SELECT gain FROM reading')).toContain('mixed is omitted');
  for (const q of [
    ...['*', 'mean(/a/)'].map((field) => `SELECT gain FROM (SELECT ${field} FROM reading)`),
    ...['SHOW FIELD KEYS', 'SHOW SERIES CARDINALITY', 'SELECT value FROM alert'],
  ])
    expect(await query(url, q), q).toContain('limited to some devices');
  expect(await query(url, 'SELECT gain INTO gap FROM reading')).toContain('read-only');

  for (const [base, routes, { admit, refuse }] of [
    [`http://127.0.0.1:${broker.addresses.metricsPort}`, ofBroker, RULES.broker],
    [url, ofStore, RULES.store],
  ] as const) {
    expect(routes).toEqual(new Set([...admit, ...refuse]));
    for (const route of routes) {
      const [method, path] = route.split(' ');
      const { status, text } = await call(
        `${base}${path}?db=all&q=SHOW+SERIES`,
        STAFF,
        method === 'POST' ? '{}' : undefined,
      );
      expect(text, route).not.toContain('vault');
      if (admit.includes(route)) expect(status, route).toBeLessThan(300);
      else expect([status, text], route).toEqual([403, expect.stringContaining('limited to some devices')]);
    }
  }
  await setScope(undefined);
  await eventually(async () => expect(await query(url, 'SELECT * FROM reading')).toContain('vault'));
  expect((await call(`${url}/write?db=all`, STAFF, 'reading x=1')).status).toBe(403);
});

it("follows a gateway's locations, formulas and renames over MQTT, InfluxQL and Prometheus", async () => {
  const { port } = await startBroker();
  const store = await startEmbedded({ ...following(port), database: 'all' });
  cleanup(store.stop);
  const gateway = await gatewayAt(port, undefined, { store: { url: store.url, database: 'all', ...OWNER } });
  const change = (path: string, body: object): Promise<void> =>
    eventually(async () => {
      const { status, text } = await call(`${gateway.url}/devices/home/${path}`, OPERATOR, JSON.stringify(body));
      expect(status, text).toBe(200);
    });
  const { setScope } = await scopeWriter(port);
  await setScope(GREENHOUSE);
  const [{ mqtt }, user] = await Promise.all([connect(port), connect(port, STAFF)]);
  await user.mqtt.subscribeAsync(['#', '$readings/#']);
  const scrape = async (login = STAFF): Promise<string> => (await call(`${gateway.url}/metrics/readings`, login)).text;
  let temperature = 0;
  /**
   * Publishes a reading for each device, and expects the user to see the `stored` devices in queries and the `streamed` ones over MQTT.
   * `pump_1` is always visible and publishes last, so its reading marks the end of the messages to wait for.
   */
  const expectSeen = (stored: string[], streamed = stored): Promise<void> =>
    eventually(
      async () => {
        const reading = `"temperature":${++temperature}.5`;
        for (const device of ['vault', 'bench', 'pump_1'])
          await mqtt.publishAsync(`mesh/v1/home/${device}/state`, `{${reading}}`, { qos: 1 });
        for (const text of [await scrape(), await query(store.url, 'SHOW SERIES FROM reading')])
          expect(new Set(text.match(/(?<=device="?)\w+/g))).toEqual(new Set([...stored, 'pump_1']));
        const round = () =>
          user.received.flatMap(({ topic, payload }) =>
            topic[0] === '$' && payload.includes(reading) ? topic.split('/')[2] : [],
          );
        await eventually(() => expect(round()).toContain('pump_1'), 3_000);
        expect(new Set(round())).toEqual(new Set([...streamed, 'pump_1']));
      },
      45_000,
      500,
    );

  await expectSeen([]);
  await change('bench/label', { location: 'Greenhouse' });
  await expectSeen(['bench']);
  await change('bench/rename', { to: 'table' });
  await expectSeen(['table']);
  await eventually(() => expect(user.payloads('homeassistant/lattice/lattice_home_pump_1/state')).not.toEqual([]));
  expect(JSON.stringify(user.received)).not.toContain('vault');
  await change('table/metrics/add', { metric: 'gain', formula: 'temperature - temperature@vault' });
  await eventually(async () => {
    await expectSeen(['table'], []);
    expect(await query(store.url, 'SELECT gain FROM reading', OWNER)).toContain('values');
    expect(await scrape(OPERATOR)).toContain('gain');
  });
  expect(await scrape()).not.toMatch(/gain|vault/);
  expect(await query(store.url, 'SELECT gain FROM reading')).not.toContain('values');
  await change('table/label', { location: 'Office' });
  await expectSeen([]);
});
