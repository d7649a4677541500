import { expect, test } from 'vitest';
import { limitLines } from '../../../cli/views/limit-lines.ts';

test('names a limit from 80% of it', () => {
  const limits = [79, 80].map((used) => ({ name: 'devices', used, max: 100, advice: 'add memory' }));
  expect(limitLines([{ id: 'old' }, { id: 'a', limits }])).toEqual(['Limit    a has 80 of 100 devices; add memory']);
  expect(limitLines([], { used: 9, max: 10 })[0]).toMatch(/the store has 9 of 10 series; .*store.limits.seriesMax/);
});
