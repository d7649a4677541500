import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { storeLimitsSchema } from '../../../store/config.ts';
import { StoreState } from '../../../store/engine/state.ts';
import { ask, PASSWORD, sendLines, startEmbedded, type TestServer, USERNAME } from '../servers.ts';

let server: TestServer;
let databases = 0;
beforeAll(async () => {
  server = await startEmbedded();
});
afterAll(() => server.stop());

const latin1 = (text: string) => new Uint8Array(Buffer.from(text, 'latin1'));

/** Creates the series and fields first, so that later lines qualify for the fast path. */
async function newDatabase(): Promise<string> {
  const db = `utf8_${++databases}`;
  await ask(server.url, { q: `CREATE DATABASE ${db}` });
  await sendLines(server.url, db, 'm,room=Küche s="é\uFFFD" 1\nm,room=hall s="a" 2');
  return db;
}

async function rowsOf(db: string): Promise<unknown[]> {
  const { text } = await ask(server.url, { q: 'SELECT * FROM /.*/', db, epoch: 'ns' });
  return JSON.parse(text).results[0].series.flatMap(({ values }: { values: unknown[] }) => values);
}

const KEPT = [
  [1, 'Küche', 'é\uFFFD'],
  [2, 'hall', 'a'],
  [4, 'hall', 'b'],
];

test.each([
  ['a measurement', 'K\xFCche s="x" 3', 'K\\xFCche s="x" 3'],
  ['a tag key', 'm,r\xE4um=a s="x" 3', 'm,r\\xE4um=a s="x" 3'],
  ['a tag value', 'm,room=K\xF6che s="x" 3', 'm,room=K\\xF6che s="x" 3'],
  ['a field key', 'm,room=hall \xB0C=1 3', 'm,room=hall \\xB0C=1 3'],
  ['a string', 'm,room=hall s="\xFC" 3', 'm,room=hall s="\\xFC" 3'],
  ['a string of two lines', 'm,room=hall s="a\n\xC3" 3', 'm,room=hall s="a\n\\xC3" 3'],
  ['an encoded surrogate', 'm,room=\xED\xA0\x80 s="x" 3', 'm,room=\\xED\\xA0\\x80 s="x" 3'],
])('a line with invalid UTF-8 in %s is named, and the others are stored', async (_where, line, shown) => {
  const db = await newDatabase();
  const { status, text } = await sendLines(server.url, db, latin1(`${line}\n# caf\xE9\nm,room=hall s="b" 4`));
  expect(status).toBe(400);
  expect(JSON.parse(text).error).toBe(`partial write: unable to parse '${shown}': invalid UTF-8 dropped=0`);
  expect(await rowsOf(db)).toEqual(KEPT);
});

test('it is named in a compressed body of the v2 API, beside a point that is dropped', async () => {
  const db = await newDatabase();
  const response = await fetch(`${server.url}/api/v2/write?bucket=${db}`, {
    method: 'POST',
    headers: { authorization: basicAuthHeader(USERNAME, PASSWORD), 'content-encoding': 'gzip' },
    body: gzipSync(latin1('m,room=K\xFCche s="x" 3\nm,room=hall s=1 3\nm,room=hall s="b" 4')),
  });
  expect(response.status).toBe(400);
  expect((await response.json()).error).toMatch(/field type conflict.*\n.*K\\xFCche.*invalid UTF-8 dropped=1/);
  expect(await rowsOf(db)).toEqual(KEPT);
});

test('such a line in the log of an earlier release was acknowledged, and is replayed', () => {
  const state = new StoreState(storeLimitsSchema.parse({}));
  state.replay({ database: 'db', body: latin1('m,room=K\xFCche v=1 1'), stampUnitNs: 1n }, 0);
  expect(state.catalogue.seriesCount).toBe(1);
});
