import { expect, it, vi } from 'vitest';
import type { RejectedRecord } from '../../../gateway/pipeline/replication/index.ts';
import { Unstored, type UnstoredOptions } from '../../../gateway/wiring/unstored.ts';

const EXPIRED = 'partial write: points beyond retention policy dropped=1';

it.each([
  ['health', EXPIRED, 0],
  ['health', "the timestamp is beyond VictoriaMetrics' retention of 31 days (-retentionPeriod)", 0],
  ['health', 'max-values-per-tag limit exceeded: value="outside-retention-pond" dropped=1', 1],
  ['health', 'partial write: dropped 1 points outside retention policy of duration 1h0m0s', 0],
  ['health', 'field type conflict', 1],
  ['gap', EXPIRED, 1],
])('a %s record that a store rejects with "%s" makes %i dead letters', async (type, reason, count) => {
  const kept: unknown[] = [];
  const notices = { rejected: vi.fn() };
  const unstored = new Unstored({
    meshClock: { wallMs: () => 0 },
    letters: { add: async (letters: unknown[]) => kept.push(...letters) },
    watch: { rejected: () => {} },
    notices,
  } as unknown as UnstoredOptions);
  await unstored.rejectedByStore([{ record: { type }, reason } as RejectedRecord], 'store');
  expect(kept).toHaveLength(count);
  expect(notices.rejected).toHaveBeenCalledTimes(count);
});
