import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { cases } from '../../support/tier.ts';
import { ask, sendLines, startEmbedded, type TestServer } from '../servers.ts';

/** Berlin changes its offset on the third day. */
const START_MS = Date.parse('2026-03-27');
const RANGE = "time >= '2026-03-27T03:10:00Z' AND time <= '2026-04-01T05:00:00Z'";
const SEED = process.env['LATTICE_TEST_SEED'] ?? '1';
const random = seededRandom(SEED);
const pick = (...choices: string[]): string => choices[random.below(choices.length)] as string;
let store: TestServer;

beforeAll(async () => {
  store = await startEmbedded();
  const lines = Array.from({ length: 100 }, () => {
    const field = pick(`f=${random.below(99) / 4}`, `n=${random.below(99) - 9}i`, 's="on",big=9007199254740990i');
    return `m,d=${pick('a', 'a.b', 'axb')},e=${pick('1', '2')} ${field} ${START_MS + random.below(144) * 3_600_000}000000`;
  });
  await sendLines(store.url, 'lattice', `${lines.join('\n')}\nm,d=z f=1 ${START_MS + 1e8}000000`);
});
afterAll(() => store.stop());

const textOf = async (q: string): Promise<string> => (await ask(store.url, { q, db: 'lattice' })).text;

test(`charts have the same rows on the general path, which LIMIT forces (seed ${SEED})`, async () => {
  for (let round = 0; round < cases(200); round++) {
    const by = `GROUP BY time(${pick('6h', '1d', '1d, 5h')})${pick('', ', d', ', d, e')}`;
    const zone = pick('', "tz('Europe/Berlin')", "tz('Asia/Kathmandu')");
    const call = (...names: string[]): string => `${pick('count', 'sum', 'mean', 'min', 'max')}(${pick(...names)})`;
    const select = (depth: number): string => {
      if (depth > 0) {
        const sources = Array.from({ length: 1 + random.below(2) }, () => `(${select(depth - 1)} fill(none) ${zone})`);
        return `SELECT ${call('x')} AS x, ${call('x', 'y')} * 2 AS y FROM ${sources} WHERE ${RANGE} ${by}`;
      }
      const y = pick(
        call('n', 'absent', 'big'),
        'count(s)',
        'sum(f) / count(n)',
        'non_negative_derivative(max(n), 1h)',
      );
      const where = pick('true', 'true', "d != 'a'", '1 > 2', "time < '2026-03-28T11:00:00Z'", 'f > 5');
      return `SELECT ${call('f')} AS x, ${y} AS y FROM m WHERE ${RANGE} AND ${where} ${by}`;
    };
    const q = `${select(random.below(3))} fill(${pick('null', 'none', '1.5')})`;
    const general = await textOf(`${q} LIMIT 9999 ${zone}`);
    expect(general).not.toContain('error');
    expect(await textOf(`${q} ${zone}`), `${q} ${zone}`).toBe(general);
  }
});

test.each(['a', 'a\\.b', 'a.b', 'a|z', ''])('the tag index serves /^%s$/ as a scan does', async (text) => {
  const count = (regex: string) => textOf(`SELECT count(f) FROM m WHERE d =~ /${regex}/ GROUP BY d`);
  expect(await count(`^${text}$`)).toBe(await count(`(^${text}$)`));
});
