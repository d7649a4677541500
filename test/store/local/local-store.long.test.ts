import diagnostics from 'node:diagnostics_channel';
import { MessageChannel } from 'node:worker_threads';
import * as fc from 'fast-check';
import { pino } from 'pino';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Authenticator, loginPassword } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { LocalStore, storeTargetSchema } from '../../../core/clients/store-client/index.ts';
import { ReadingPoint, type StampedReading, TIME_QUALITIES } from '../../../core/protocol/index.ts';
import { EmbeddedStoreClient } from '../../../gateway/outputs/embedded-client/store.ts';
import { SeriesTable } from '../../../gateway/series/index.ts';
import { RunningQueries } from '../../../store/influxql/index.ts';
import { RowPrinter } from '../../../store/local/row-printer.ts';
import { serveLocally } from '../../../store/local/serve.ts';
import { batchOf } from '../../gateway/series/batch-of.ts';
import { siteCertificates } from '../../support/certificates.ts';
import { FailingDisk } from '../../support/failing-disk.ts';
import { freePort } from '../../support/free-port.ts';
import { cases } from '../../support/tier.ts';
import { openHere } from '../engine/engine-support.ts';
import { SITE_KEY, startEmbedded, startLocal, storeConfig, type TestServer, tempFolder } from '../servers.ts';

const NOW_MS = Math.floor(Date.now() / 3_600_000) * 3_600_000;
const DAY_MS = 86_400_000;
const LOGIN = { username: 'gateway-1', password: loginPassword(SITE_KEY, 'store', 'gateway-1') };

function clientOf(url: string, settings: object = {}, member?: string): EmbeddedStoreClient {
  const config = storeTargetSchema.parse({ url, ...LOGIN, ...settings });
  const client = new EmbeddedStoreClient(config, { clock: systemClock }, member);
  onTestFinished(() => client.close());
  return client;
}

function folder(): string {
  const { path, remove } = tempFolder();
  onTestFinished(remove);
  return path;
}

async function started(starting: Promise<TestServer>): Promise<TestServer> {
  const server = await starting;
  onTestFinished(() => server.stop());
  return server;
}

function reading(device: string, atMs: number, metrics: StampedReading['metrics'] = { t: atMs }): StampedReading {
  return { site: 'home', device, boot: undefined, seq: undefined, tsMs: NOW_MS + atMs, timeQuality: 'sync', metrics };
}

const table = new SeriesTable();
const write = (client: EmbeddedStoreClient, readings: StampedReading[]) =>
  client.writeReadings(batchOf(readings, table), [...readings.keys()]);
const countOf = async (client: EmbeddedStoreClient) =>
  (await client.query('SELECT count(t) FROM reading'))[0]?.values[0]?.[1];

const rarely = <T>(usual: fc.Arbitrary<T>, rare: fc.Arbitrary<T>, weight: number): fc.Arbitrary<T> =>
  fc.oneof({ arbitrary: usual, weight }, { arbitrary: rare, weight: 1 });
const finite = fc.oneof(
  fc.integer({ min: -2e9, max: 2e9 }).map((n) => n / 1_000),
  fc.integer({ min: -500, max: 500 }).map((n) => n / 10),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.constant(-0),
);
const value = fc.oneof(
  { arbitrary: rarely(finite, fc.constant(Number.NaN), 200), weight: 5 },
  { arbitrary: fc.boolean(), weight: 1 },
  { arbitrary: fc.constantFrom('on', '', 'a b,c=d', 'say "x"', 'a\\', 'two\nlines', 'grüß 😀', '\ud800'), weight: 2 },
);
const name = rarely(
  fc.constantFrom('t', 'h', 'mode'),
  rarely(fc.constantFrom('a b,c=d', 'größe', 't_text', '"t', 'seq', 'tq', 'time'), fc.constant('a\\'), 30),
  6,
);
const anyReading: fc.Arbitrary<StampedReading> = fc.record({
  site: fc.constant('home'),
  device: rarely(fc.constantFrom('d1', 'd2', 'd3'), fc.constantFrom('d4', 'd5', 'd6', 'probe-1'), 8),
  boot: fc.constantFrom(undefined, 'b1', 'b2'),
  seq: fc.option(rarely(fc.nat(2_000_000), fc.maxSafeNat(), 5), { nil: undefined }),
  tsMs: rarely(
    fc.integer({ min: NOW_MS - 7_200_000, max: NOW_MS - 1 }),
    rarely(fc.constantFrom(NOW_MS - 100 * DAY_MS, NOW_MS + 100 * DAY_MS, 1, 999_999), fc.constantFrom(0, 9.3e12), 10),
    10,
  ),
  timeQuality: fc.constantFrom(...TIME_QUALITIES),
  tieBreak: fc.option(fc.nat(999_999), { nil: undefined }),
  // Decoders store no number under a name that ends in `_text`. A later text would displace it, and its retry would then be rejected.
  metrics: fc
    .dictionary(name, value, { minKeys: 1, maxKeys: 3 })
    .map((all) => ('t_text' in all ? { ...all, t_text: String(all.t_text) } : all)),
});
const statement = fc.constantFrom(
  "DROP SERIES FROM reading WHERE device = 'd1'",
  'DROP MEASUREMENT reading',
  'DROP DATABASE lattice',
  'ALTER RETENTION POLICY autogen ON lattice DURATION 30d',
  'CREATE RETENTION POLICY other ON lattice DURATION INF REPLICATION 1 DEFAULT',
  'CREATE RETENTION POLICY "1m" ON lattice DURATION INF REPLICATION 1; CREATE RETENTION POLICY "1h" ON lattice DURATION INF REPLICATION 1',
);
const step = fc.oneof(
  { arbitrary: fc.array(anyReading, { minLength: 1, maxLength: 12 }), weight: 8 },
  { arbitrary: statement, weight: 2 },
  { arbitrary: fc.constantFrom('roll up', 'conflict'), weight: 2 },
);

describe('a store in the same process', () => {
  test('stores, refuses, rolls up and counts rows as it does line protocol, and logs the same points [full]', async () => {
    const settings = { limits: { seriesMax: 7, fieldsPerMeasurementMax: 14 } };
    const dataDir = folder();
    // A rollup run writes in batches of 10 ms, and their order decides which rollups fit the series limit. So no time may pass.
    const clock = { ...systemClock, monotonicMs: () => 0 };
    const local = await started(startLocal(dataDir, settings, clock));
    const remote = await started(startEmbedded(settings, clock));
    const [byRows, byLines] = [clientOf(local.url), clientOf(remote.url)];
    const settled = <T>(work: Promise<T>) => work.catch((error: Error) => error.message.replace(/127[\d.:]+/, ''));
    // Leaves out the counts of deletions, which have each store's own time.
    const contentsOf = (client: EmbeddedStoreClient) =>
      Promise.all(['', '"1m".', '"1h".'].map((policy) => settled(client.readExact(`SELECT * FROM ${policy}/^[^d]/`))));
    const countersOf = async ({ url }: TestServer) => {
      const { series, pointsWritten, pointsDropped, pointsQuarantined } = (await (
        await fetch(`${url}/health`)
      ).json()) as Record<string, number>;
      return { series, pointsWritten, pointsDropped, pointsQuarantined };
    };
    const both = async (work: (client: EmbeddedStoreClient) => Promise<unknown>) =>
      expect(await settled(work(byRows))).toEqual(await settled(work(byLines)));
    const conflict = { measurement: 'reading', tags: {}, fields: { h: 1n }, timeNs: BigInt(NOW_MS) * 1_000_000n };
    const rollupRequest = () => ({
      database: 'lattice',
      nowMs: NOW_MS + 60_000,
      isTimeDoubtful: false,
      isExpiringOnly: false,
    });

    for (const steps of await fc.sample(fc.array(step, { minLength: 20, maxLength: 20 }), 8)) {
      for (const one of steps) {
        if (one === 'roll up') await both((client) => client.rollUp(rollupRequest));
        else if (one === 'conflict') await both((client) => client.write([conflict]));
        else if (typeof one === 'string') await both((client) => client.query(one));
        else expect(await write(byRows, one)).toEqual(await byLines.write(one.map((each) => new ReadingPoint(each))));
      }
      await both(contentsOf);
      expect(await countersOf(local)).toEqual(await countersOf(remote));
    }
    const counters = await countersOf(local);
    expect(Math.min(...(Object.values(counters) as number[]))).toBeGreaterThan(0);

    await local.stop();
    const reopened = await started(startLocal(dataDir, settings));
    expect(await contentsOf(clientOf(reopened.url))).toEqual(await contentsOf(byLines));
  });

  test('prints numbers as String does', async () => {
    const printer = new RowPrinter();
    const declarations = [{ id: 0, key: 'm', fields: '[["v","float"]]' }];
    await fc.assert(
      fc.property(finite, fc.integer({ min: 1, max: 9e12 }), fc.nat(999_999), (v, ms, ns) => {
        const numbers = Float64Array.of(0, ms, ns, v);
        const { body } = printer.print({
          authorization: undefined,
          parameters: {},
          declarations,
          numbers,
          strings: [],
        });
        expect(String(body)).toBe(`m v=${v} ${BigInt(ms) * 1_000_000n + BigInt(ns)}\n`);
      }),
      { numRuns: cases(2_000) },
    );
  });

  test('needs no socket, also for long requests and responses', async () => {
    const { url } = await started(startLocal(folder()));
    const client = clientOf(url);
    let sockets = 0;
    // The channel reports every socket of the process, including those of earlier tests' clients.
    const count = ({ socket }) =>
      socket.on('connectionAttempt', (_address, port) => url.endsWith(`:${port}`) && sockets++);
    diagnostics.subscribe('net.client.socket', count);
    onTestFinished(() => void diagnostics.unsubscribe('net.client.socket', count));
    const text = 'x'.repeat(1_000);
    const readings = Array.from({ length: 3_000 }, (_, at) => reading('d1', at, { t: at, note: text }));
    await client.ping();
    await write(client, readings.slice(0, 1_500));
    await client.write(readings.slice(1_500).map((each) => new ReadingPoint(each)));
    expect((await client.query('SELECT t, note_text FROM reading'))[0]?.values).toHaveLength(3_000);
    expect(sockets).toBe(0);
    await fetch(`${url}/ping`);
    expect(sockets).toBe(1);
  });

  test('is reached when it requires TLS, which its listener still does', async () => {
    const { siteDir } = await siteCertificates();
    const { url } = await started(startLocal(folder(), { tls: { required: true, siteDir } }));
    expect(url).toMatch(/^https:/);
    await write(clientOf(url), [reading('d1', 1)]);
    expect(await countOf(clientOf(url))).toBe(1);
    expect((await fetch(`${url.replace('https', 'http')}/ping`)).status).toBe(426);
  });

  test('checks the password and the permission to write', async () => {
    const { url } = await started(startLocal(folder()));
    await write(clientOf(url), [reading('d1', 1)]);
    const reader = { username: 'console', password: loginPassword(SITE_KEY, 'console', 'console') };
    for (const login of [{ password: 'wrong' }, { username: undefined }, reader]) {
      await expect(write(clientOf(url, login), [reading('d1', 2)])).rejects.toMatchObject({ code: 'STORE_AUTH' });
    }
    expect(await countOf(clientOf(url))).toBe(1);
  });

  test('is unreachable while it restarts, and then learns the shapes again', async () => {
    const [dataDir, settings] = [folder(), { listen: { host: '127.0.0.1', port: await freePort() } }];
    const first = await started(startLocal(dataDir, settings));
    const client = clientOf(first.url);
    await write(client, [reading('d1', 1)]);
    await client.ping();
    await first.stop();
    await expect(write(client, [reading('d1', 2)])).rejects.toMatchObject({ code: 'STORE_UNREACHABLE' });
    await started(startLocal(dataDir, settings));
    await write(client, [reading('d1', 2)]);
    expect(await countOf(client)).toBe(2);
  });

  test('keeps what is sent to it as a member of a group, and spreads the rest', async () => {
    const ports = [await freePort(), await freePort()];
    const members = ports.map((port, at) => ({ name: `s${at}`, url: `http://127.0.0.1:${port}` }));
    const settings = (at: number) => ({ listen: { port: ports[at] }, group: { name: `s${at}`, members, copies: 2 } });
    const local = await started(startLocal(folder(), settings(0)));
    const remote = await started(startEmbedded(settings(1)));
    await write(clientOf(local.url, {}, 's0'), [reading('d1', 1)]);
    await write(clientOf(local.url), [reading('d1', 2), reading('d2', 2)]);
    await write(clientOf(remote.url, {}, 's1'), [reading('d1', 3), reading('d1', 4)]);
    expect(await countOf(clientOf(local.url, {}, 's0'))).toBe(3);
    expect(await countOf(clientOf(remote.url, {}, 's1'))).toBe(4);
  });

  test('acknowledges nothing while its disk is full', async () => {
    const config = await storeConfig(folder());
    const disk = new FailingDisk();
    const clock = systemClock;
    const engine = await openHere(config.dataDir, { fs: disk.fs, clock });
    await engine.createDatabase('lattice');
    const { port1, port2 } = new MessageChannel();
    onTestFinished(() => engine.close().then(() => port2.close()));
    const authenticator = new Authenticator({ ...config, clock });
    const log = pino({ level: 'silent' });
    serveLocally(port2, { ...config, engine, authenticator, running: new RunningQueries(1), clock, log }, () => {});
    const url = `http://127.0.0.1:${await freePort()}`;
    LocalStore.attach(url, port1);
    const client = clientOf(url);
    await write(client, [reading('d1', 1)]);
    disk.breaks('ENOSPC');
    await expect(write(client, [reading('d1', 2)])).rejects.toMatchObject({
      code: 'STORE_UNREACHABLE',
      message: expect.stringMatching(/HTTP 500.*the disk fails/),
    });
    disk.works();
    expect(await write(client, [reading('d1', 2)])).toEqual({ rejected: [] });
  });

  test('is sent no more than 64 writes while it hangs, and fails them when it stops', async () => {
    const url = `http://127.0.0.1:${await freePort()}`;
    const { port1, port2 } = new MessageChannel();
    LocalStore.attach(url, port1);
    const client = clientOf(url);
    const waiting = Promise.allSettled(Array.from({ length: 64 }, () => write(client, [reading('d1', 1)])));
    await expect(write(client, [reading('d1', 1)])).rejects.toThrow('has not responded to 64 writes');
    port2.close();
    expect(await waiting).toMatchObject(Array(64).fill({ reason: { code: 'STORE_UNREACHABLE' } }));
  });
});

test('a query waits for a deferred write', async () => {
  const { url } = await started(startLocal(folder()));
  const client = clientOf(url);
  await write(client, [reading('d1', 1)]);
  const deferred = client.deferral?.begin().then(async () => {
    await write(client, [reading('d1', 2)]);
    client.deferral?.end();
  });
  expect(await countOf(client)).toBe(2);
  await deferred;
});

test('a query of another group member waits for a deferred write', async () => {
  const ports = [await freePort(), await freePort()];
  const members = ports.map((port, at) => ({ name: `s${at}`, url: `http://127.0.0.1:${port}` }));
  const configOf = (at: number) => ({ listen: { port: ports[at] }, group: { name: `s${at}`, members, copies: 2 } });
  const own = clientOf((await started(startLocal(folder(), configOf(0)))).url, {}, 's0');
  const { url } = await started(startEmbedded(configOf(1)));
  const readings = Array.from({ length: 20 }, (_, at) => reading(`d${at}`, 1));
  await write(clientOf(url, {}, 's1'), readings);
  let isWritten = false;
  void own.deferral?.begin().then(async () => {
    await write(own, readings);
    isWritten = true;
    own.deferral?.end();
  });
  expect([await countOf(clientOf(url)), isWritten]).toEqual([20, true]);
});
