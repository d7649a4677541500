import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fullStatus, statusText } from '../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { eventually } from '../support/eventually.ts';
import { lattice, TestMesh } from '../support/mesh.ts';

const POINTS = 950_000;
const DEVICES = 100;
const CSV = { accept: 'application/csv' };
/** Parsing the responses blocks this process for so long that the store may close an idle connection just as it is reused. */
const NO_REUSE = { connection: 'close' };

let node: TestMesh;

function write(body: string | Uint8Array<ArrayBuffer>): Promise<Response> {
  const { store, username, password } = node.endpoints;
  const headers = { authorization: basicAuthHeader(username, password), ...NO_REUSE };
  return fetch(`${store.url}/write?db=${store.db}&precision=s`, { method: 'POST', headers, body });
}

function query(q: string, parameters = {}, headers = {}): Promise<Response> {
  const { store, reader } = node.endpoints;
  const authorization = basicAuthHeader(reader?.username ?? '', reader?.password ?? '');
  const search = new URLSearchParams({ db: store.db, q, epoch: 's', ...parameters });
  return fetch(`${store.url}/query?${search}`, { headers: { authorization, ...NO_REUSE, ...headers } });
}

const resultOf = async (q: string) => (await (await query(q)).json()).results[0];

beforeAll(async () => {
  node = Object.assign(await TestMesh.prepare(), { command: 'serve' });
  await node.up();
  for (let from = 0; from < POINTS; from += 50_000) {
    const lines = Array.from(
      { length: 50_000 },
      (_, at) => `sample,device=d${at % DEVICES} n=${from + at}i ${from + at}`,
    );
    expect((await write(lines.join('\n'))).status).toBe(204);
  }
});
afterAll(() => node?.destroy());

test('four readers get all 950,000 points at once, in every format, beside writes and small queries', async () => {
  const q = 'SELECT * FROM sample';
  const responses = await Promise.all([
    query(q),
    query(`${q} ORDER BY time DESC`, { chunked: 'true' }),
    query(q, {}, CSV),
    query(`${q} GROUP BY device`),
  ]);
  expect((await write('other v=1 1')).status).toBe(204);
  expect((await resultOf('SELECT last(v) FROM other')).series[0].values).toEqual([[1, 1]]);
  const [json = '', chunked = '', csv = '', grouped = ''] = await Promise.all(responses.map((one) => one.text()));
  const numbersIn = (document: string): number[] =>
    JSON.parse(document).results[0].series.flatMap(({ values }: { values: number[][] }) =>
      values.map((row) => row.at(-1)),
    );
  for (const numbers of [
    numbersIn(json),
    chunked.trim().split('\n').flatMap(numbersIn).reverse(),
    Array.from(csv.matchAll(/,(\d+)\n/g), ([, n]) => Number(n)),
    numbersIn(grouped).sort((a, b) => a - b),
  ]) {
    expect([numbers.length, numbers.findIndex((n, at) => n !== at)]).toEqual([POINTS, -1]);
  }
});

test('a query beyond the budget is refused in JSON and in CSV, one beside another waits, and status counts them', async () => {
  const q = 'SELECT difference(n) FROM (SELECT * FROM sample)';
  expect(await resultOf(q)).toEqual({ statement_id: 0, error: expect.stringContaining('limits.queryMemoryBytesMax') });
  const csv = await query(q, {}, CSV);
  expect([csv.status, await csv.text()]).toEqual([400, expect.stringContaining('limits.queryMemoryBytesMax')]);
  const large = 'SELECT mode(n) FROM sample WHERE time < 450000s';
  for (const { series } of await Promise.all([large, large].map(resultOf))) expect(series).toHaveLength(1);
  await eventually(async () => {
    const status = await fullStatus(node.dataDir);
    expect(status).toMatchObject({ closed: true, queriesRefused: 2, queriesQueued: 1 });
    expect(statusText(status)).toContain('refused 2 queries');
    expect(statusText(status)).toContain('waited for memory');
  });
});

test('two tag values that are not UTF-8 never become one series', async () => {
  const lines = Buffer.from('climate,room=K\xFCche v=1 1700000000\nclimate,room=K\xF6che v=2 1700000000\n', 'latin1');
  const response = await write(new Uint8Array(lines));
  expect(response.status).toBe(400);
  expect((await response.json()).error).toMatch(/K\\xFCche.*invalid UTF-8\n.*K\\xF6che.*invalid UTF-8/);
  expect(await resultOf('SELECT * FROM climate')).toEqual({ statement_id: 0 });
  const file = join(node.dataDir, 'rooms.lp');
  writeFileSync(file, lines);
  expect((await lattice('store', 'import', file, '--data', node.dataDir)).stderr).toContain('read as Windows-1252');
  expect((await resultOf('SHOW SERIES FROM climate')).series[0].values).toEqual([
    ['climate,room=Köche'],
    ['climate,room=Küche'],
  ]);
});

test('SHOW MEASUREMENTS refuses a time condition', async () => {
  const { error } = await resultOf('SHOW MEASUREMENTS WHERE time > now() - 1h');
  expect(error).toBe("SHOW MEASUREMENTS doesn't support time in WHERE clause");
});
