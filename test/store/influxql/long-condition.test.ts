import { expect, test, vi } from 'vitest';
import { parseQuery, type Statement } from '../../../store/influxql/index.ts';
import { splitTime } from '../../../store/influxql/plan/index.ts';

test('a condition that names thousands of devices is not traversed again for each of them', () => {
  const devices = Array.from({ length: 5_000 }, (_, at) => `device = 'sensor-${at}'`);
  const [statement] = parseQuery(`SELECT v FROM m WHERE time > 0 AND (${devices.join(' OR ')})`);
  const { where } = statement as Extract<Statement, { type: 'select' }>;
  let deepest = where?.type === 'binary' ? where.right : undefined;
  while (deepest?.type === 'binary') deepest = deepest.left;
  expect(deepest).toMatchObject({ type: 'ref', name: 'device' });
  const visit = vi.fn(() => 'ref');
  Object.defineProperty(deepest, 'type', { get: visit });
  const { fromNs, rest } = splitTime(where, 0n);
  expect(visit.mock.calls.length).toBeLessThan(50);
  expect([fromNs, rest?.type]).toEqual([1n, 'binary']);
});
