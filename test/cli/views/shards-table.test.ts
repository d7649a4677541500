import { describe, expect, it } from 'vitest';
import type { MeshShards } from '../../../cli/clients/mesh-shards.ts';
import { ranges, shardRows, shardsText } from '../../../cli/views/shards-table.ts';
import { meshAccount, type ReadingAccount, type ShardsStatus, sumAccounts } from '../../../core/protocol/index.ts';

const account = (fields: Partial<ReadingAccount>): ReadingAccount => ({ ...sumAccounts([]), ...fields });

function sharding(epoch: number, owned: [number, Partial<ReadingAccount>][], own: Partial<ReadingAccount> = {}) {
  const status: ShardsStatus = {
    epoch,
    own: account(own),
    standsBy: [],
    next: [],
    withoutStandBy: 0,
    watermarksRefused: 0,
    owned: owned.map(([shard, fields]) => ({ shard, devices: 2, account: account(fields) })),
    takeovers: { shards: 0, readings: 0, lastMs: 0 },
  };
  return { account: account({}), sharding: status };
}

describe('delivery accounting of a mesh whose shards move', () => {
  it('counts a shard claimed by two gateways once, by the newer map', () => {
    const { account: sum, unowned } = meshAccount([
      sharding(4, [[7, { sent: 10, stored: 9, buffered: 1 }]], { sent: 2, unnumbered: 2, stored: 2 }),
      sharding(5, [[7, { sent: 12, stored: 12 }]], { duplicates: 3 }),
    ]);
    expect(sum).toMatchObject({ sent: 14, stored: 14, buffered: 0, unnumbered: 2, duplicates: 3 });
    expect(unowned).toBe(63);
  });
});

describe('the human-readable shard table', () => {
  const mesh: MeshShards = {
    map: {
      gateway: 'g1',
      epoch: 9,
      term: 1,
      members: ['g1', 'g2'],
      weights: { g1: { set: 1, factor: 1 }, g2: { set: 2, factor: 0.9 } },
      shards: [0, 1, 2, 4]
        .map((shard) => ({ shard, owner: 'g1', standBy: 'g2' }))
        .concat([{ shard: 5, owner: 'g2' } as never]),
    },
    gateways: [
      {
        id: 'g1',
        site: 's',
        uptimeS: 1,
        brokerUp: true,
        storeUp: true,
        store: 'x',
        shards: [],
        devices: 0,
        buffer: { readings: 0, bytes: 0, lostPositions: 0 },
        latencyMs: { p50: 0, p99: 0 },
        ...sharding(9, [[0, { buffered: 3 }]]),
      },
    ],
  };

  it('puts shards with the same gateways on one line', () => {
    const text = shardsText(mesh, false);
    expect(text).toMatch(/^g1 +1 +4 +0 +0 +2 +3$/m);
    expect(text).toMatch(/^g2 +2 × 0\.9 +1 +4 +0 +– +– +unreachable$/m);
    expect(text).toMatch(/^g1 +g2 +– +4 +0-2 4$/m);
    expect(shardsText({ ...mesh, map: { ...mesh.map, epoch: 12 } }, false)).toMatch(/^g1 .*stale epoch 9$/m);
    expect(text).toMatch(/^g2 +NONE +– +1 +5$/m);
    expect(text).toMatch(/Shard map epoch 9, reported by g1\.$/);
  });

  it('shows one line per shard on request', () => {
    expect(shardsText(mesh, true)).toMatch(/^0 +g1 +g2 +– +2 +3$/m);
    expect(shardRows(mesh)[4]).toEqual({ shard: 5, owner: 'g2', standBy: null, next: null, devices: null, lag: null });
    expect(ranges([])).toBe('');
  });
});
