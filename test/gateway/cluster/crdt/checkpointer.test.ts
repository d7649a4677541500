import pino from 'pino';
import { expect, test } from 'vitest';
import { Checkpointer } from '../../../../gateway/cluster/crdt/checkpointer.ts';
import type { StateStore } from '../../../../gateway/cluster/crdt/storage/index.ts';

test('a new replica name is persisted even if a checkpoint under the old one was in flight', async () => {
  const ends: (() => void)[] = [];
  const store = {
    isLogLong: true,
    get isCheckpointing() {
      return ends.length % 2 === 1;
    },
    checkpoint: () => new Promise<void>((resolve) => ends.push(resolve)),
  };
  const checkpointer = new Checkpointer({
    store: store as unknown as StateStore,
    log: pino({ level: 'silent' }),
    counters: { persistFailures: 0, checkpoints: 0 },
    durable: () => new Map(),
    flushed: async () => {},
  });
  checkpointer.checkpointWhenDue();
  store.isLogLong = false;
  checkpointer.renamed();
  checkpointer.checkpointWhenDue();
  expect(ends).toHaveLength(1);
  ends[0]?.();
  ends.push(() => {});
  checkpointer.checkpointWhenDue();
  expect(ends).toHaveLength(3);
});
