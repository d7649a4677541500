import { expect, test } from 'vitest';
import { type Delta, NO_FLOOR } from '../../../../gateway/cluster/crdt/core/index.ts';
import type { SyncMessage } from '../../../../gateway/cluster/crdt/index.ts';
import { folder, gateway } from './gateways.ts';
import { at, bytesOf, replicaNamed } from './replicas.ts';

const DAY_MS = 86_400_000;

/** A delta of two writes, which the options can make invalid. */
function delta({ replica = 'a', aheadMs = 0 }: { replica?: string; aheadMs?: number } = {}): Delta {
  const state = replicaNamed(replica, { ms: Date.now() });
  state.write(at('=fine'), 1);
  state.write(at('=other'), 2);
  const { entries, ...rest } = state.since(new Map());
  return { ...rest, entries: entries.map((entry, nth) => ({ ...entry, stampMs: entry.stampMs + nth * aheadMs })) };
}

function asBuckets({ to, entries }: Delta): SyncMessage {
  const buckets = entries.map((entry, bucket) => ({ bucket, entries: [entry] }));
  return { type: 'buckets', cause: 'missed', vector: new Map(), at: to, floor: NO_FLOOR, buckets, news: [] };
}

test.each<[string, string, string, SyncMessage]>([
  ['writes of nobody', 'b', 'unknownReplica', { type: 'delta', delta: delta({ replica: 'nobody' }) }],
  ['a stamp of tomorrow', 'b', 'futureStamp', { type: 'delta', delta: delta({ aheadMs: DAY_MS }) }],
  ['what a stranger sends', 'stranger', 'unknownPeer', { type: 'delta', delta: delta() }],
  ['writes of nobody in a repair', 'b', 'unknownReplica', asBuckets(delta({ replica: 'nobody' }))],
  ['a stamp of tomorrow in a repair', 'b', 'futureStamp', asBuckets(delta({ aheadMs: DAY_MS }))],
])('%s: refused whole, and counted', async (_, from, reason, message) => {
  const shared = await gateway('here', await folder(), { isAgreed: (replica) => replica === 'site/a~1' });
  shared.setPeers(['b'], ['b']);
  const before = bytesOf(shared.state);
  shared.receive(from, message);
  expect(shared.counters.refused).toEqual({ ...NONE, [reason]: 1 });
  expect(bytesOf(shared.state)).toEqual(before);
  // The same delta without the defect is accepted.
  shared.receive('b', { type: 'delta', delta: delta() });
  expect(shared.state.leaf(at('=fine'))?.value).toBe(1);
});

const NONE = { unknownReplica: 0, futureStamp: 0, invalid: 0, tooLarge: 0, unknownPeer: 0 };
