import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { ask, sendLines, startEmbedded, type TestServer } from '../servers.ts';

/*
 * Most functions run over columns. An always-true field condition forces row-by-row evaluation, which must give the same result.
 * The timestamps straddle an era boundary (see engine/era.ts).
 */
const BORDER_S = 4_838_400 * 365;
const ALWAYS = 'AND always = 1';
const POINTS = 3_000;

const FUNCTIONS = ['count', 'sum', 'mean', 'min', 'max', 'first', 'last', 'spread', 'stddev'];
const FIELDS = ['float', 'whole', 'sparse'];

let server: TestServer;

beforeAll(async () => {
  server = await startEmbedded({ database: 'v' });
  const random = seededRandom('columns');
  const lines = Array.from({ length: POINTS }, () => {
    const at = BORDER_S - 5_000 + random.below(10_000);
    const sparse = random.below(4) === 0 ? `,sparse=${random.below(50)}` : '';
    const fields = `float=${random.below(2_000) / 100 - 10},whole=${random.below(100) - 50}i${sparse}`;
    return `m,host=h${random.below(5)},room=r${random.below(2)} ${fields},flag=${random.below(2) === 0},always=1 ${at}000000000`;
  });
  for (let start = 0; start < POINTS; start += 500) {
    await sendLines(server.url, 'v', lines.slice(start, start + 500).join('\n'));
    // Leave some points in files and some in memory.
    if (start === 1_500) await fetchMaintenance('compact');
  }
});
afterAll(() => server.stop());

async function fetchMaintenance(what: string): Promise<void> {
  const { url } = server;
  const authorization = `Basic ${Buffer.from('operator:correct horse').toString('base64')}`;
  expect((await fetch(`${url}/store/${what}`, { method: 'POST', headers: { authorization } })).status).toBe(200);
}

/** Rounds numbers, since a sum depends on the order of addition. */
function rounded(text: string): unknown {
  return JSON.parse(text, (_key, value) => (typeof value === 'number' ? Number(value.toPrecision(10)) : value));
}

const RANGE = `time >= ${BORDER_S - 4_000}s AND time < ${BORDER_S + 4_500}s`;

describe('functions over columns', () => {
  test.each(['', 'GROUP BY host', 'GROUP BY time(7m)', 'GROUP BY time(1h, 5m), room fill(none)'])(
    'match row-by-row evaluation: %s',
    async (groups) => {
      for (const field of FIELDS) {
        const calls = FUNCTIONS.map((name) => `${name}(${field})`).join(', ');
        for (const columns of [calls, ...(groups.includes('time') ? [] : [`max(${field})`, `min(${field})`])]) {
          const statement = (condition: string) => `SELECT ${columns} FROM m WHERE ${RANGE} ${condition} ${groups}`;
          const [fast, slow] = await Promise.all(
            [statement(''), statement(ALWAYS)].map((q) => ask(server.url, { q, db: 'v', epoch: 'ns' })),
          );
          expect(fast?.text).toContain('"values"');
          expect(rounded(fast?.text ?? '')).toEqual(rounded(slow?.text ?? ''));
        }
      }
    },
  );

  test('of booleans', async () => {
    const statement = (condition: string) =>
      `SELECT first(flag), last(flag), count(flag) FROM m WHERE ${RANGE} ${condition} GROUP BY time(3m), host`;
    const [fast, slow] = await Promise.all(
      [statement(''), statement(ALWAYS)].map((q) => ask(server.url, { q, db: 'v', epoch: 'ns' })),
    );
    expect(fast?.text).toBe(slow?.text);
  });
});
