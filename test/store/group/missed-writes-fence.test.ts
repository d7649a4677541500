import { expect, test } from 'vitest';
import type { WriteRequest } from '../../../store/engine/index.ts';
import { HintedHandoff } from '../../../store/group/hinted-handoff.ts';

test('a write that another owner accepted under an earlier leader is not fenced off on catch-up', async () => {
  const missed = new HintedHandoff();
  const request = { database: 'db', body: Buffer.from('m v=1 1'), stampUnitNs: 1n, fence: { scope: 'site', token: 3 } };
  missed.keep(1, request);
  const taken: WriteRequest[] = [];
  await missed.deliver(1, {
    write: async (write) => {
      taken.push(write);
      return { stored: 1, malformed: [], dropped: 0 };
    },
  });
  expect(taken).toEqual([{ ...request, fence: undefined }]);
  expect(missed.has(1)).toBe(false);
});
