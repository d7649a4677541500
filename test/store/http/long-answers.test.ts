import { expect, test, vi } from 'vitest';
import { CsvEncoder } from '../../../store/http/csv.ts';
import type { Encoder } from '../../../store/http/encoder.ts';
import { JsonEncoder } from '../../../store/http/json.ts';
import { ask, sendLines, startEmbedded } from '../servers.ts';

const columns = ['time', 'v'];
const messages = [{ level: 'warning', text: 'careful' }];
const head = { name: 'm', tags: { s: '"1"\n' }, columns };
const rows = (...times: number[]) => times.map((time) => [time, time % 2 === 0 ? null : `"${time}"`]);

/** An empty result, two series of which the first comes in two parts, and a statement that fails after its first row. */
function encode(encoder: Encoder): string {
  const part = (id: number, times: number[], more = {}): string => {
    const values = rows(...times).map(([time, value]) => [BigInt(time as number), value ?? null]);
    return encoder.rows(id, { ...head, values, isTimed: true, ...more }, undefined);
  };
  return [
    encoder.end(0, {}),
    part(1, [1]),
    part(1, [2, 3, 4], { isContinued: true }),
    part(1, [5], { name: 'n' }),
    encoder.end(1, { messages }),
    part(2, [6]),
    encoder.end(2, { error: 'failed' }),
    encoder.close(),
  ].join('');
}

test.each([false, true])('JSON written in parts is byte-identical (pretty: %s)', (isPretty) => {
  const documents = (...all: object[][]) =>
    all.map((results) => `${JSON.stringify({ results }, null, isPretty ? 4 : 0)}\n`).join('');
  const second = { ...head, name: 'n', values: rows(5) };
  const broken = { ...head, values: rows(6), partial: true };
  expect(encode(new JsonEncoder({ epochUnitNs: 1n, isPretty }))).toBe(
    documents([
      { statement_id: 0 },
      { statement_id: 1, series: [{ ...head, values: rows(1, 2, 3, 4) }, second], messages },
      { statement_id: 2, series: [broken], error: 'failed' },
    ]),
  );
  expect(encode(new JsonEncoder({ epochUnitNs: 1n, isPretty, chunkRows: 2 }))).toBe(
    documents(
      [{ statement_id: 0 }],
      [{ statement_id: 1, series: [{ ...head, values: rows(1, 2), partial: true }], partial: true }],
      [{ statement_id: 1, series: [{ ...head, values: rows(3, 4) }], partial: true }],
      [{ statement_id: 1, series: [second], messages }],
      [{ statement_id: 2, series: [broken], partial: true }],
      [{ statement_id: 2, error: 'failed' }],
    ),
  );
});

test('CSV has one header for a series in parts, and a table for each late warning and error', () => {
  const tables = encode(new CsvEncoder(undefined)).split('\n\n');
  expect(tables.map((table) => table.match(/^(name,tags|warning|error).*/gm))).toEqual([
    ['name,tags,time,v'],
    ['warning'],
    ['name,tags,time,v'],
    ['error'],
  ]);
  expect([tables[1], tables[3]]).toEqual(['warning\ncareful', 'error\nfailed\n']);
});

test('others get their turn while a long response is encoded', async () => {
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
