import { expect, it } from 'vitest';
import { Partition, partitionSchema } from '../../../../gateway/pipeline/accounting/partition.ts';

it('expects replays after a second crash, if the broker was unreachable since the first', () => {
  const first = new Partition(0);
  first.noteUncheckedTail();
  const second = new Partition(0, partitionSchema.parse(JSON.parse(JSON.stringify(first.snapshot()))));
  for (const received of [7, 9]) second.noteState({ shard: 0, received, oldest: 0, offset: 0, counts: {} });
  expect(second.replayEnd).toBe(7);
});
