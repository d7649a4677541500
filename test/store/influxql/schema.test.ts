import { pino } from 'pino';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { startStore } from '../../../store/index.ts';
import { ask, sendLines, startEmbedded, storeConfig, type TestServer, tempFolder } from '../servers.ts';

let server: TestServer;

beforeAll(async () => {
  server = await startEmbedded({ database: 'db' });
  await sendLines(
    server.url,
    'db',
    'm,host=a v=1 1\nm,host=b v=2 2\nm,host=c v=3 3\nn,host=b,value=x v=1 1\no,k=p,l=q value=1 1',
  );
});
afterAll(() => server.stop());

/** The rows of all series of the last statement, or its error. */
async function rowsOf(q: string, url = server.url, db = 'db'): Promise<unknown> {
  const { error, series = [] } = JSON.parse((await ask(url, { q, db, epoch: 'ns' })).text).results.at(-1);
  return error ?? series.flatMap(({ values }: { values: unknown[] }) => values);
}

test.each([
  ["SHOW TAG VALUES FROM m WITH KEY = host WHERE value = 'b'", [['host', 'b']]],
  ["SHOW TAG VALUES FROM n WITH KEY = host WHERE value = 'x'", [['host', 'b']]],
  ["SHOW TAG VALUES FROM m WITH KEY = host WHERE value !~ /a/ AND host != 'b'", [['host', 'c']]],
  ["SHOW TAG VALUES FROM o WITH KEY IN (k, l) WHERE value = 'q'", [['l', 'q']]],
  ["SHOW TAG VALUES FROM o WITH KEY IN (k, l) WHERE value != 'q'", [['k', 'p']]],
  ["SHOW TAG VALUES CARDINALITY FROM m WITH KEY = host WHERE nope != 'x'", [[3]]],
  ['SHOW TAG VALUES CARDINALITY FROM m WITH KEY = host WHERE value =~ /a|b/', [[2]]],
  ["SHOW TAG VALUES CARDINALITY FROM o WITH KEY IN (k, l) WHERE value = 'q'", [[1]]],
  [
    'SHOW TAG VALUES CARDINALITY WITH KEY = host WHERE time > 0',
    "SHOW TAG VALUES EXACT CARDINALITY doesn't support time in WHERE clause",
  ],
  ['SHOW TAG VALUES FROM o WITH KEY = k WHERE value = 5000', []],
  ['SHOW SERIES CARDINALITY ON nope', 'database not found: nope'],
  ['SHOW MEASUREMENTS WHERE host !~ /a/', [['n']]],
  ["SHOW MEASUREMENTS WHERE 'a' = host", [['m']]],
  ["SHOW MEASUREMENTS WHERE 'a' = host AND time > 0", "SHOW MEASUREMENTS doesn't support time in WHERE clause"],
  ['SHOW SERIES WHERE time >= 2', [['m,host=b'], ['m,host=c']]],
  ['SHOW SERIES WHERE time > 0 AND v > 2', [['m,host=c']]],
  ['SHOW SERIES WHERE v > 1', 'invalid tag comparison operator'],
  ["SHOW SERIES WHERE _name = 'm'", '_name in this WHERE clause is not supported by the embedded store'],
  ['SHOW SERIES CARDINALITY', [[5]]],
  ['SHOW SERIES EXACT CARDINALITY', [[3], [1], [1]]],
  ['SHOW SERIES CARDINALITY WHERE v > 1', "SHOW SERIES CARDINALITY doesn't support fields in WHERE clause"],
  ['SHOW SERIES CARDINALITY GROUP BY time(1m)', 'CARDINALITY can only be grouped by tags'],
  ['CREATE DATABASE "."', 'invalid name'],
  ['CREATE DATABASE db WITH DURATION 1d', 'retention policy conflicts with an existing policy'],
  ['CREATE DATABASE c; SELECT top(v, host, 2) INTO c..t FROM m; SHOW SERIES ON c', [['t,host=b'], ['t,host=c']]],
])('%s', async (q, expected) => {
  expect(await rowsOf(q)).toEqual(expected);
});

test('a condition that has no effect is refused or warned of', async () => {
  const { text } = await ask(server.url, { q: 'SHOW TAG KEYS FROM m WHERE v = 7', db: 'db' });
  expect(JSON.parse(text).results[0].messages).toEqual([
    { level: 'warning', text: 'the condition on the field v was ignored' },
  ]);
  expect((await ask(server.url, { q: "SHOW FIELD KEYS WHERE host = 'a'", db: 'db' })).status).toBe(400);
});

test('an existing database whose name CREATE DATABASE refuses still opens and works', async () => {
  const folder = tempFolder();
  const start = async (database: string) =>
    startStore(await storeConfig(folder.path, { database }), { clock: systemClock, log: pino({ level: 'silent' }) });
  let store = await start('a/b');
  try {
    expect((await sendLines(store.detail.url, 'a/b', 'm v=1 1')).status).toBe(204);
    await store.stop();
    store = await start('other');
    // CREATE DATABASE must keep an existing database's data, since gateways send it whenever they start.
    expect(await rowsOf('CREATE DATABASE "a/b"; SELECT v FROM m', store.detail.url, 'a/b')).toEqual([[1, 1]]);
  } finally {
    await store.stop();
    folder.remove();
  }
});
