import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { pino } from 'pino';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { STALL_MS } from '../../../store/http/query-response.ts';
import { Turns } from '../../../store/http/turns.ts';
import { type StoreService, startStore } from '../../../store/index.ts';
import { type QueryStats, RunningQueries } from '../../../store/influxql/index.ts';
import { eventually } from '../../support/eventually.ts';
import { startGroup } from '../group/stores.ts';
import { ask, PASSWORD, sendLines, storeConfig, tempFolder, USERNAME } from '../servers.ts';

const MIB = 1024 * 1024;
const CSV = { accept: 'application/csv' };
const db = 'lattice';
/** A query with a 120 MB result, which does not fit into the socket buffers. */
const ENDLESS = `SELECT ${Array(20).fill('s').join()} FROM texts`;
/** A query that hits queryPointsMax only after it has returned megabytes of rows. */
const FAILS_LATE = `SELECT v, v, v, v FROM /^m/`;

const folder = tempFolder();
const clock = new VirtualClock();
let store: StoreService;
let url: string;

beforeAll(async () => {
  const limits = { queryMemoryBytesMax: 16 * MIB, queryPointsMax: 70_000 };
  store = await startStore(await storeConfig(folder.path, { limits }), { clock, log: pino({ level: 'silent' }) });
  url = store.detail.url;
  const lines = [
    ...Array.from({ length: 60_000 }, (_, n) => `m1 v=${n}.5 ${n}\nm2 v=${n}.5 ${n}`),
    ...Array.from({ length: 6_000 }, (_, n) => `texts s="${'x'.repeat(1_000)}" ${n}`),
    `wide ${Array.from({ length: 200 }, (_, n) => `f${n}=1`).join()} 1`,
  ];
  expect((await sendLines(url, db, lines.join('\n'))).status).toBe(204);
});
afterEach(() => eventually(async () => expect(await stats()).toMatchObject({ running: 0, heldBytes: 0 })));
afterAll(async () => {
  await store.stop();
  folder.remove();
});

const stats = async (at = url): Promise<QueryStats> => (await (await fetch(`${at}/health`)).json()).queries;

/** Returns a response with its body unread. */
async function open(q: string, headers = {}): Promise<IncomingMessage> {
  const request = get(`${url}/query?${new URLSearchParams({ q, db })}`, { auth: `${USERNAME}:${PASSWORD}`, headers });
  const [response] = await once(request, 'response');
  return response.on('error', () => {});
}

test.each([
  ['a subquery', 'SELECT derivative(v) FROM (SELECT v FROM m1)'],
  ['a transformation', 'SELECT derivative(v) FROM m1'],
  ['functions that keep their points', 'SELECT mode(v), percentile(v, 9), median(v) FROM m1'],
  ['percentiles', `SELECT ${Array.from({ length: 20 }, (_, n) => `percentile(v, ${n + 1})`).join()} FROM m1`],
  ['many windows', 'SELECT mean(v) FROM m1 GROUP BY time(1ns) fill(none)'],
  ['filled windows', 'SELECT mean(v) FROM m1 WHERE time >= 0 AND time < 400000s GROUP BY time(1s) fill(0)'],
  ['wildcards', `SELECT ${Array(500).fill('*').join()} FROM wide`],
  ['many statements', 'SELECT v FROM m1;'.repeat(20_000)],
])('%s beyond the budget: refused, and counted', async (_what, q) => {
  const { refused } = await stats();
  const { error, results } = JSON.parse((await ask(url, { q, db })).text);
  expect(error ?? results[0].error).toMatch(/needs more memory than limits.queryMemoryBytesMax = 16777216/);
  expect(results?.[0].series).toBeUndefined();
  expect((await stats()).refused).toBe(refused + 1);
});

test('each statement releases its memory', async () => {
  const { text } = await ask(url, { q: 'SELECT mode(v) FROM m1 WHERE time < 40000;'.repeat(4), db });
  expect(text.match(/"values"/g)).toHaveLength(4);
});

test('a CSV query that fails before rows are sent is an HTTP error', async () => {
  expect(await ask(url, { q: 'SELECT v FROM m1', db: 'nope' }, 'GET', CSV)).toEqual({
    status: 404,
    text: '{"error":"database not found: nope"}\n',
  });
  const q = 'SELECT v FROM m1 LIMIT 1; SELECT derivative(v) FROM m1';
  expect(await ask(url, { q, db, chunked: 'true' }, 'GET', CSV)).toEqual({
    status: 400,
    text: expect.stringContaining('queryMemoryBytesMax'),
  });
});

test('a failure after rows were sent ends JSON with the error', async () => {
  const [result, next] = JSON.parse((await ask(url, { q: `${FAILS_LATE}; SHOW DATABASES`, db })).text).results;
  expect(result.series[0].values).toHaveLength(60_000);
  expect([result.series.at(-1).partial, result.error]).toEqual([true, expect.stringContaining('max-select-point')]);
  expect(next.error).toBe('not executed');
  const chunks = (await ask(url, { q: FAILS_LATE, db, chunked: 'true' })).text.trim().split('\n');
  expect(JSON.parse(chunks.at(-2) as string).results[0].partial).toBe(true);
  expect(JSON.parse(chunks.at(-1) as string).results).toEqual([{ statement_id: 0, error: result.error }]);
});

test('a failure after rows were sent ends CSV with the error and a broken connection', async () => {
  const response = await open(FAILS_LATE, CSV);
  let text = '';
  response.on('data', (chunk) => {
    text += chunk;
  });
  await new Promise((resolve) => response.once('close', resolve));
  expect(response.complete).toBe(false);
  expect(text.slice(-100)).toMatch(/\n\nerror\nmax-select-point limit.*\n$/);
  await expect(ask(url, { q: FAILS_LATE, db }, 'GET', { ...CSV, 'accept-encoding': 'gzip' })).rejects.toThrow();
});

test('a client that disconnects releases the budget, and is no refusal', async () => {
  const { refused } = await stats();
  const response = await open(ENDLESS);
  expect((await stats()).heldBytes).toBeGreaterThan(MIB);
  response.destroy();
  await eventually(async () => expect(await stats()).toMatchObject({ running: 0, heldBytes: 0, refused }));
});

test('stalled clients leave room for small queries and writes, and lose their queries', async () => {
  const { refused } = await stats();
  const stalled = Array.from({ length: 6 }, () => open(ENDLESS, CSV));
  await Promise.race(stalled);
  await eventually(async () => expect((await stats()).running).toBe(6));
  expect((await ask(url, { q: 'SELECT count(v) FROM m1', db })).text).toContain('60000');
  expect((await sendLines(url, db, 'other v=1')).status).toBe(204);
  await eventually(async () => {
    clock.advance(STALL_MS);
    expect(await stats()).toMatchObject({ running: 0, heldBytes: 0, refused: refused + 6 });
  });
  const responses = await Promise.all(stalled);
  expect(new Set(responses.map(({ statusCode }) => statusCode))).toEqual(new Set([200, 503]));
  for (const response of responses) response.destroy();
});

test('the stores of a group keep to their budgets, and release them', async () => {
  const group = await startGroup(2, { copies: 1, limits: { queryMemoryBytesMax: 2 * MIB } });
  try {
    await sendLines(group.urls[0] as string, db, Array.from({ length: 20_000 }, (_, n) => `m v=${n} ${n}`).join('\n'));
    for (const member of group.urls) {
      const { text } = await ask(member, { q: 'SELECT mean(v) FROM m GROUP BY time(1ns) fill(none)', db });
      expect(text).toContain('queryMemoryBytesMax');
      expect((await ask(member, { q: 'SELECT v FROM m LIMIT 1 OFFSET 999', db })).text).toContain(',999]');
      await eventually(async () =>
        expect(await stats(member)).toEqual({ running: 0, heldBytes: 0, refused: 1, queued: 0 }),
      );
    }
    const q = 'SELECT median(v) FROM m';
    const together = group.urls.flatMap((member) => Array.from({ length: 8 }, () => ask(member, { q, db })));
    for (const { text } of await Promise.all(together)) expect(text).toContain(',9999.5]');
    const invalid = new Uint8Array(Buffer.from('n,device=K\xFCche v=1\nn,device=K\xF6che v=2', 'latin1'));
    for (const member of group.urls) {
      expect(await sendLines(member, db, invalid)).toEqual({
        status: 400,
        text: expect.stringContaining('invalid UTF-8'),
      });
      expect((await ask(member, { q: 'SHOW SERIES FROM n', db })).text).not.toContain('device');
    }
  } finally {
    await group.stop();
  }
});

test('queries run one per iteration of the event loop, and a new one does not wait for all others', async () => {
  const [running, turns] = [new RunningQueries(), new Turns()];
  const order: string[] = [];
  const work = async (name: string, count: number): Promise<void> => {
    const query = running.start(name, '', 0);
    for (let turn = 0; turn < count; turn++) {
      await turns.wait(query);
      order.push(name);
    }
  };
  const long = Array.from({ length: 10 }, () => work('long', 10));
  while (order.length < 50) await new Promise(setImmediate);
  expect(order).toHaveLength(50);
  await work('short', 1);
  expect(order.length).toBeLessThanOrEqual(53);
  await Promise.all(long);
});
