import { expect, test, vi } from 'vitest';
import type { Neighbour } from '../../../broker/federation/neighbour.ts';
import { RetainedSync, type RetainedSyncOptions } from '../../../broker/federation/retained-sync.ts';
import { systemClock } from '../../../core/base/time/index.ts';

test('a prefetch is repeated if the journal refused its entries', async () => {
  const mergeRetained = vi.fn().mockRejectedValueOnce(new Error('no second copy')).mockResolvedValue(1);
  const port = { journal: { durablePosition: 0 }, mergeRetained };
  const sync = new RetainedSync({ port, clock: systemClock, settled() {} } as unknown as RetainedSyncOptions);
  const neighbour = { peer: 'b', filters: { isOpen: true }, bulk() {} } as unknown as Neighbour;
  const onFetched = vi.fn();
  sync.prefetch = { includes: () => true, onFetched, signal: new AbortController().signal };
  sync.attach(neighbour);
  const bucketSums = { kind: 'digest', body: Buffer.of(1) } as const;
  for (const fetched of [[], [['b', expect.any(Function)]]]) {
    for (const frame of [bucketSums, { kind: 'entries', body: Buffer.of() } as const, bucketSums])
      await sync.onFrame(neighbour, frame);
    expect(onFetched.mock.calls).toEqual(fetched);
  }
});
