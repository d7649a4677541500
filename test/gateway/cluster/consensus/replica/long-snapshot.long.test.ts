import { expect, test } from 'vitest';
import { TextMachine } from './bench.ts';
import { TimedGroup } from './timed-group.ts';

/** Continuous writes cause a checkpoint every 500 ms. */
const WRITE_EVERY_MS = 5;
const CHECKPOINT_ENTRIES = 100;

/** Does not decode a command's padding, which matters only to the log. */
class UnpaddedMachine extends TextMachine {
  override apply(command: Uint8Array, index: number) {
    return super.apply(command.subarray(0, 32), index);
  }
}

/**
 * Brings an offline member back, with snapshots that take `snapshotMs` to arrive. Returns the number of snapshots sent and the
 * member's final lag in entries.
 */
function comesBack(snapshotMs: number, seconds: number, { trailingEntries = 10, textBytes = 0 } = {}) {
  let isAway = true;
  let snapshots = 0;
  const group = new TimedGroup({
    machine: () => new UnpaddedMachine(),
    policy: { checkpointEntries: CHECKPOINT_ENTRIES, trailingEntries },
    tripMsOf: ({ type, from, to }) => {
      if (isAway && (from === 3 || to === 3)) return undefined;
      if (type !== 'MsgSnap') return 0.5;
      snapshots += 1;
      return snapshotMs;
    },
  });
  group.step(1, { type: 'stand' });
  group.keepWriting(1, WRITE_EVERY_MS, textBytes);
  group.clock.advance(2_000);
  isAway = false;
  group.clock.advance(seconds * 1_000);
  return { snapshots, behind: group.appliedAt(1) - group.appliedAt(3) };
}

const CAUGHT_UP = { snapshots: 1, behind: expect.toSatisfy((entries) => entries < 20) };

test.each([10, 600, 2_000])(
  'a member that was offline gets one snapshot, with checkpoints every 500 ms and a transfer of %i ms',
  (snapshotMs) => {
    expect(comesBack(snapshotMs, 10)).toEqual(CAUGHT_UP);
  },
);

test('the same with large committed data [full]', () => {
  expect(comesBack(1_500, 5, { trailingEntries: 1_000, textBytes: 256 * 1024 })).toEqual(CAUGHT_UP);
});
