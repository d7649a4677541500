import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { connectToBroker } from '../../../../cli/clients/mqtt.ts';
import { fullStatus } from '../../../../cli/offline/status/status.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { ALL_TIME } from '../../../../core/history/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import { createStore, type HistoryEditor, storeTargetSchema } from '../../../../gateway/outputs/index.ts';
import { CREATE_TABLE } from '../../../../gateway/outputs/postgres/table.ts';
import { writtenStoreTests } from '../../../contract/written-store.ts';
import { certificateFolder, ownCertificate } from '../../../support/certificates.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { PASSWORD, POSTGRES, TestPostgres } from '../../../support/postgres.ts';
import { embeddedStore, NOW_MS, wrongSite } from '../../pipeline/retime/site.ts';

const NOW_NS = BigInt(NOW_MS) * 1_000_000n;

function reading(fields: Point['fields'], ns = 0, device = 'd1'): Point {
  return { measurement: 'reading', tags: { site: 'home', device }, fields, timeNs: NOW_NS + BigInt(ns) };
}

function open(url: string, more: object = {}) {
  const store = createStore(storeTargetSchema.parse({ url, ...more }), { clock: systemClock });
  onTestFinished(() => store.close());
  return store;
}

describeWithPeers('the PostgreSQL copy', [POSTGRES], () => {
  let server: TestPostgres;
  let url: string;
  const sql = <Row>(text: string) => server.sql<Row>('lattice', text);
  const column = async (text: string) => (await sql<object>(text)).map((row) => Object.values(row)[0]);
  /** Each row as `device +ns metric value text`. */
  const rows = () =>
    column(`SELECT concat_ws(' ', device, '+' || (extract(epoch FROM time) * 1e9 + ns - ${NOW_NS})::bigint, metric, value, text)
      FROM lattice_readings ORDER BY device, time, ns, metric`);
  const insertOnly = async () => {
    await sql(`${CREATE_TABLE} GRANT INSERT ON lattice_readings TO writer`);
    return server.url('writer', 'lattice');
  };

  beforeAll(async () => {
    // With these settings, a crash loses the last 10 s of commits unless the client asks for more.
    server = await new TestPostgres().create('synchronous_commit = off', 'wal_writer_delay = 10s');
    url = await server.database('lattice');
    await sql(`CREATE ROLE writer LOGIN PASSWORD '${PASSWORD}'; REVOKE CREATE ON SCHEMA public FROM PUBLIC`);
    await sql('GRANT CREATE ON SCHEMA public TO lattice');
  });
  beforeEach(async () => void (await sql('DROP TABLE IF EXISTS lattice_readings')));
  afterAll(() => server.destroy());

  describe('contract', () =>
    writtenStoreTests({
      config: () => storeTargetSchema.parse({ url }),
      open: ({ url: at = url, ...more }) => open(Object.assign(new URL(url), { port: new URL(at).port }).href, more),
      isAsked: false,
      isHttp: false,
      rewrites: 'overwrites',
    }));

  test('stores numbers and text, keeps points apart by nanoseconds, and takes hostile text as text', async () => {
    const hostile = `'); DROP TABLE lattice_readings; -- \\ "{NULL}", ü🌡`;
    const points = [
      reading({ t: 0.1 + 0.2, on: true, door: 1, door_text: 'open', seq: 7n, boot: 'b', tq: 'sync' }),
      ...[1, 999, 1_000, 999_999].map((ns) => reading({ t: ns }, ns)),
      reading({ [`${hostile}_text`]: hostile, null_text: 'NULL', empty_text: '' }, 0, hostile),
      { ...reading({ t: -1 }), timeNs: -1n },
      { ...reading({ up: 1 }), measurement: 'gateway_health' },
    ];
    expect(await open(url).write(points)).toEqual({ rejected: [] });
    expect(await rows()).toEqual([
      ...[`${hostile} ${hostile}`, 'empty ', 'null NULL'].map((rest) => `${hostile} +0 ${rest}`),
      `d1 +${-NOW_NS - 1n} t -1`,
      ...['door 1 open', 'on 1', 't 0.30000000000000004'].map((rest) => `d1 +0 ${rest}`),
      ...[1, 999, 1_000, 999_999].map((ns) => `d1 +${ns} t ${ns}`),
    ]);
    expect(await sql("SELECT seq, boot, tq FROM lattice_readings WHERE metric = 'on'")).toEqual([
      { seq: '7', boot: 'b', tq: 'sync' },
    ]);
  });

  test('gateways create the table at once; a repeated write changes nothing, and the last value wins', async () => {
    const points = Array.from({ length: 200 }, (_, ns) => reading({ t: ns }, ns));
    const orders = [points, points.toReversed(), [...points, ...points], points];
    await Promise.all(orders.map((order) => open(url).write(order)));
    const versions = () => column('SELECT xmin::text FROM lattice_readings ORDER BY ns');
    const before = await versions();
    expect(before).toHaveLength(200);
    await open(url).write(points);
    expect(await versions()).toEqual(before);
    await open(url).write([
      reading({ t: 8 }),
      reading({ t: 9e-7, t_text: ' {NULL}, ü' }),
      reading({ t_text: 'null' }, 1),
    ]);
    expect((await rows()).slice(0, 2)).toEqual(['d1 +0 t 9e-07  {NULL}, ü', 'd1 +1 t null']);
  });

  test('a role that may only insert writes each reading once', async () => {
    const store = open(await insertOnly());
    for (const _ of [1, 2]) await store.write([reading({ t: 1 }), reading({ t: 1 }), reading({ t: 2 }, 1)]);
    expect(await rows()).toEqual(['d1 +0 t 1', 'd1 +1 t 2']);
    expect(await store.editor?.()).toBeUndefined();
  });

  test('a refused value costs only itself', async () => {
    const store = open(url);
    await store.ping();
    await sql('ALTER TABLE lattice_readings ADD CHECK (value < 100)');
    const bad = [{ note_text: 'a\0b' }, { [randomBytes(4_000).toString('hex')]: 1 }, { 'a\0': 1 }, { h: 100 }, {}];
    const { rejected } = await store.write(bad.map((fields, ns) => reading({ t: ns, ...fields }, ns)));
    expect(rejected).toEqual(
      [/"note".*NUL/, /index row/, /0x00/, /"h".*check constraint/].map((reason, index) => ({
        index,
        reason: expect.stringMatching(reason),
      })),
    );
    expect(await rows()).toEqual(bad.map((_, ns) => `d1 +${ns} t ${ns}`));
  });

  test('names what is wrong with the set-up, and recovers once it is fixed', async () => {
    const fails = (store: ReturnType<typeof open>, code: string, reason: string) =>
      expect(store.write([reading({ t: 1 })])).rejects.toMatchObject({
        code,
        message: expect.stringContaining(reason),
      });
    await fails(open(server.url('lattice', 'lattice', 'wrong')), 'STORE_AUTH', 'password authentication failed');
    await fails(open(server.url('lattice', 'lattice', '')), 'STORE_AUTH', 'asks for a password');
    await fails(open(server.url('lattice', 'nope')), 'STORE_MISCONFIGURED', 'database "nope" does not exist');
    const writer = open(server.url('writer', 'lattice'));
    await fails(writer, 'STORE_AUTH', 'permission denied for schema');
    await sql(CREATE_TABLE.replace('time, ns,', 'time,'));
    await fails(writer, 'STORE_MISCONFIGURED', 'unique key');
    await sql(`DROP TABLE lattice_readings; ${CREATE_TABLE} ALTER TABLE lattice_readings SET UNLOGGED`);
    await fails(writer, 'STORE_MISCONFIGURED', 'logged table');
    await sql('ALTER TABLE lattice_readings SET LOGGED');
    await fails(writer, 'STORE_AUTH', 'permission denied for table');
    await sql('GRANT INSERT ON lattice_readings TO writer');
    expect(await writer.write([reading({ t: 1 })])).toEqual({ rejected: [] });
  });

  test('sslmode means what it does in libpq', async () => {
    const outcome = (query: string) =>
      open(`${url}?${query}`)
        .ping()
        .then(() => 'connected', String);
    expect(await outcome('sslmode=require')).toMatch('does not support SSL');
    const folder = certificateFolder();
    const { ca, files } = await ownCertificate(folder, ['db.example']);
    server.put('server.crt', readFileSync(files.certFile));
    server.put('server.key', readFileSync(files.keyFile));
    await sql('ALTER SYSTEM SET ssl = on');
    await sql('SELECT pg_reload_conf()');
    await expect.poll(() => outcome('sslmode=require')).toBe('connected');
    writeFileSync(join(folder, 'ca.crt'), ca);
    expect(await outcome('sslmode=verify-full')).toMatch('unable to verify');
    expect(await outcome(`sslmode=verify-ca&sslrootcert=${folder}/ca.crt`)).toBe('connected');
    expect(await outcome(`sslmode=verify-full&sslrootcert=${folder}/ca.crt`)).toMatch('does not match');
  });

  test("makes a hypertable through TimescaleDB's function, here a stand-in", async () => {
    await sql(`CREATE SCHEMA ts; GRANT USAGE ON SCHEMA ts TO lattice;
      CREATE FUNCTION ts.create_hypertable(relation regclass, time_column_name name) RETURNS void LANGUAGE plpgsql
        AS $$ BEGIN EXECUTE format('COMMENT ON TABLE %s IS %L', relation, 'by ' || time_column_name); END $$;
      INSERT INTO pg_extension VALUES (99999, 'timescaledb', 10, 'ts'::regnamespace, false, '2')`);
    onTestFinished(async () => void (await sql('DELETE FROM pg_extension WHERE oid = 99999')));
    await open(url).ping();
    expect(await column("SELECT obj_description('lattice_readings'::regclass)")).toEqual(['by time']);
  });

  test('deletes values and readings, and merges devices, as the store does', async () => {
    const store = open(url);
    await store.write([
      reading({ t: -127, 't~raw': -126, h: 1, door: 1, door_text: 'open', note_text: 'x' }),
      reading({ t: 5, 't~raw': 6 }, 999),
      reading({ t: 7 }, 1e6),
      reading({ t: 7 }, 1e6, 'd2'),
      reading({ h: 8 }, 999, 'd2'),
      ...Array.from({ length: 10_002 }, (_, nth) => reading({ t: 1 }, nth * 300, 'd3')),
    ]);
    const editor = (await store.editor?.()) as HistoryEditor;
    const span = { site: 'home', device: 'd1', ...ALL_TIME, onProgress: () => {} };
    const all = { ...ALL_TIME, atMs: 0 };
    expect(await editor.devices()).toEqual(['d1', 'd2', 'd3']);
    await editor.erase({ ...span, device: 'd3' }, all);
    await editor.erase({ ...span, site: 'other' }, all);
    await editor.erase({ ...span, toMs: NOW_MS }, all);
    await editor.erase(span, { ...all, metrics: ['t'], below: -100 });
    await editor.erase(span, { ...all, metrics: ['*_text'] });
    for (const _ of [1, 2]) await editor.move(span, 'd2');
    const left = ['0 door 1', '0 h 1', '999 h 8', '1000 t 5', '1000 t~raw 6', '1000000 t 7'];
    expect(await rows()).toEqual(left.map((row) => `d2 +${row}`));
  });

  test.each([true, false])(
    'a corrected clock moves readings, or reports that it cannot (may edit: %s)',
    async (mayEdit) => {
      const target = { url: mayEdit ? url : await insertOnly() };
      const site = wrongSite(-3_600_000, [await embeddedStore(), { target, client: open(target.url) }]);
      const gateway = await site.start({ syncMs: 400 });
      const times = async () =>
        column(
          `SELECT value || '@' || floor(extract(epoch FROM time) - ${NOW_MS / 1_000}) FROM lattice_readings ORDER BY time`,
        );
      site.publish({ id: 1 }, { id: 2, boot: 'b', seq: 1_001 });
      const wrong = ['1@-3599', '2@-3598'];
      await eventually(async () => expect(await times()).toEqual(wrong));
      site.step(3_600_000);
      site.publish({ id: 3 });
      await eventually(async () => {
        expect(await times()).toEqual([...(mayEdit ? [] : wrong), '1@1', '2@2', '3@3']);
        expect((await gateway.status()).gaps).toMatchObject(mayEdit ? [] : [{ cause: 'READINGS_MISTIMED', count: 2 }]);
      });
    },
  );

  test('on `lattice serve`, every reading is there once after a wrong password and a SIGKILL under load [full]', async () => {
    const node = await TestNode.prepare();
    onTestFinished(() => node.destroy());
    const history = join(node.dataDir, 'history.csv');
    writeFileSync(history, 'time,level\n2020-01-01T00:00:00Z,1\n2021-01-01T00:00:00Z,2\n');
    node.configure({ gateway: { copies: [{ url }], replication: { backoffMsMax: 500 } } });
    await sql("ALTER ROLE lattice PASSWORD 'changed'");
    await node.up();
    const client = await connectToBroker(node.endpoints, node.broker(0));
    let [sent, isLoading] = [0, true];
    const publish = (device: number) =>
      client.publishAsync(`mesh/v1/home/tank-${device}/state`, JSON.stringify({ n: ++sent }), { qos: 1 });
    await Promise.all(Array.from({ length: 100 }, () => publish(0)));
    await eventually(async () => expect(JSON.stringify(await fullStatus(node.dataDir))).toContain('STORE_AUTH'));
    const { code, stdout: shown } = await lattice('status', '--data', node.dataDir);
    expect(code).toBe(1);
    expect(shown).toContain('/lattice is down (STORE_AUTH): PostgreSQL: password authentication failed for user');
    expect(shown).not.toContain('w0rd');
    await sql(`ALTER ROLE lattice PASSWORD '${PASSWORD}'`);

    const load = (async () => {
      while (isLoading) await Promise.all(Array.from({ length: 100 }, (_, nth) => publish(nth % 5)));
    })();
    const counts = async () =>
      (
        await sql<{ all: number }>(
          'SELECT count(*)::int AS all, count(DISTINCT value)::int AS once FROM lattice_readings',
        )
      )[0];
    await eventually(async () => expect((await counts())?.all).toBeGreaterThan(1_000));
    await server.kill();
    await server.start();
    const atRestart = sent;
    await eventually(() => expect(sent).toBeGreaterThan(atRestart + 500));
    isLoading = false;
    await load.then(() => client.endAsync());
    await eventually(async () => expect(await counts()).toEqual({ all: sent, once: sent }));

    await node.cli(`store import ${history} --device cellar`);
    const fill = `store repair postgres://127.0.0.1:${server.port}/lattice --give --json`;
    expect(JSON.parse(await node.cli(fill))).toMatchObject({ copied: sent + 2, refused: 0 });
    expect((await counts())?.all).toBe(sent + 2);
    const mistyped = await lattice(...fill.replace('/lattice', '/latice').split(' '), '--data', node.dataDir);
    expect(mistyped.stderr).toContain(`only for postgres://127.0.0.1:${server.port}/lattice`);
    expect(await node.cli('device rename cellar vault --yes')).toContain('follows only if its role');
    await node.cli('data delete --device tank-* --yes');
    expect(await column("SELECT device || ' ' || value FROM lattice_readings ORDER BY time")).toEqual([
      'vault 1',
      'vault 2',
    ]);
  });
});
