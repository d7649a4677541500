import { expect, test, vi } from 'vitest';
import type { NumberedResult } from '../../../store/http/chunks.ts';
import { CsvEncoder } from '../../../store/http/csv.ts';
import { JsonEncoder } from '../../../store/http/json.ts';
import type { ResultValue } from '../../../store/influxql/index.ts';
import { ask, sendLines, startEmbedded } from '../servers.ts';

const rowsOf = (count: number): ResultValue[][] =>
  Array.from({ length: count }, (_, n) => [
    BigInt(n) * 1_000_000_007n,
    n % 3 === 0 ? null : n / 4,
    2n ** 60n,
    `"${n}"`,
  ]);
const columns = ['time', 'a', 'b', 'c'];
const RESULTS: NumberedResult[] = [
  { statementId: 0, result: {} },
  {
    statementId: 1,
    result: {
      series: [
        { name: 'm', tags: { s: '"1"' }, columns, values: rowsOf(5_001), isTimed: true },
        { name: 'm', tags: { s: '' }, columns, values: rowsOf(1), isTimed: true },
        { columns: ['name'], values: [['x']], isTimed: false },
      ],
      messages: [{ level: 'warning', text: 'partial answer' }],
      timeZone: 'Europe/Vienna',
    },
  },
  { statementId: 2, result: { series: [{ name: 'n', columns, values: rowsOf(12_000), isTimed: true }] } },
  { statementId: 3, result: { error: 'not executed' } },
];

test('a long answer in pieces is the same to the byte', () => {
  for (const epochUnitNs of [undefined, 1_000_000n]) {
    const json = new JsonEncoder({ epochUnitNs, isPretty: false });
    const pieces = [...json.pieces(RESULTS)];
    expect(pieces.length).toBeGreaterThan(4);
    expect(pieces.join('')).toBe(json.encode(RESULTS));
    // It remembers which columns it has told of.
    const csv = [...new CsvEncoder(epochUnitNs).pieces(RESULTS)];
    expect(csv.length).toBeGreaterThan(4);
    expect(csv.join('')).toBe(new CsvEncoder(epochUnitNs).encode(RESULTS));
  }
});

test('others get their turn while a long answer is encoded', async () => {
  const server = await startEmbedded({ database: 'db' });
  const encoded = vi.spyOn(JSON, 'stringify');
  try {
    const lines = Array.from({ length: 30_000 }, (_, n) => `m v=${n} ${n}000000000`);
    expect((await sendLines(server.url, 'db', lines.join('\n'))).status).toBe(204);
    const { text } = await ask(server.url, { q: 'SELECT v FROM m', db: 'db' });
    expect(JSON.parse(text).results[0].series[0].values).toHaveLength(30_000);
    const longest = Math.max(...encoded.mock.results.map(({ value }) => String(value).length));
    expect(longest).toBeLessThan(text.length / 5);
  } finally {
    encoded.mockRestore();
    await server.stop();
  }
});
