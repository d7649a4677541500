import { expect, test } from 'vitest';
import { parseQuery, type Statement } from '../../../store/influxql/index.ts';
import { splitTime } from '../../../store/influxql/plan/index.ts';

function endOf(time: string): bigint | undefined {
  const [statement] = parseQuery(`DELETE FROM m WHERE time <= '${time}'`);
  return splitTime((statement as Extract<Statement, { type: 'delete' | 'dropSeries' }>).where, 0n).toNs;
}

test.each(['2026-02-30', '2026-02-29 12:00:00', '2026-04-31T00:00:00Z', '2026-03-02 24:00:00'])(
  'an impossible date is refused, and not read as a later one: %s',
  (time) => {
    expect(() => endOf(time)).toThrow('invalid timestamp string');
  },
);

test.each([
  ['2028-02-29', '2028-02-29T00:00:00Z'],
  ['2026-12-31 23:59:59', '2026-12-31T23:59:59Z'],
  ['2026-01-01T01:00:00+02:00', '2025-12-31T23:00:00Z'],
])('%s', (time, same) => {
  expect(endOf(time)).toBe(BigInt(Date.parse(same)) * 1_000_000n);
});
