import { expect, it } from 'vitest';
import { migrateBacklog, retentionInJobRecord } from '../../migrations/store.ts';
import { ALL_TIME, RollupBacklog } from '../../store/engine/rollup-backlog.ts';

const time = { disputedMs: 0 };
const [stale, unwritten] = [[[120_000, 180_000]], [[0, 60_000]]];

function restored(stored: object) {
  const backlog = new RollupBacklog();
  backlog.restore(stored);
  return backlog.snapshot();
}

it('takes the spans of 0.4.0 for stale minutes, and trusts none of its rollups or its record of losses', () => {
  expect(restored({ spans: stale, time, expiredBeforeMs: 5 })).toEqual({
    stale,
    unwritten: [],
    unmatched: { '1m': [ALL_TIME], '1h': [ALL_TIME] },
    damaged: [],
    lost: [],
    doubted: [],
    knowsLosses: false,
    time,
    expiredBeforeMs: 5,
  });
});

it('drops the union that 0.5.0 to 0.7.0 wrote beside its parts', () => {
  const parts = { stale, unwritten, unmatched: { '1m': [], '1h': stale }, time, expiredBeforeMs: 5 };
  const backlog = restored({ spans: [...unwritten, ...stale], ...parts, lost: unwritten, knowsLosses: true });
  expect(backlog).toEqual({ ...parts, damaged: [], lost: unwritten, doubted: unwritten, knowsLosses: true });
});

it("leaves today's backlog unchanged", () => {
  const stored = JSON.parse(JSON.stringify(new RollupBacklog().snapshot()));
  expect(migrateBacklog(stored)).toEqual(stored);
});

it.each([
  ['{"last":{"detail":"readings are kept for 0.5 days from now on"}}', [43_200]],
  ['{"last":{"detail":"readings are kept for ever"}}', []],
  ['{"last":{"detail":"the store has a retention of its own"}}', []],
  ['{"nextDueMs":1}', []],
  ['{"last', []],
  ['', []],
])('finds the retention in the job record %s', (value, durationsS) => {
  expect(retentionInJobRecord(value)).toEqual(durationsS);
});
