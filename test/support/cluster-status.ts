import { type GatewayStatus, type ReadingAccount, SHARD_COUNT, sumAccounts } from '../../core/protocol/index.ts';
import { clockStatus } from './clocks.ts';

type Sections = Pick<GatewayStatus, 'agreement' | 'membership' | 'sharding' | 'state' | 'time'>;

/** The cluster's sections in a healthy gateway's status. It owns every shard, and `account` belongs to none of them. */
export function clusterStatus(account: ReadingAccount = sumAccounts([])): Sections {
  const owned = Array.from({ length: SHARD_COUNT }, (_, shard) => ({ shard, devices: 0, account: sumAccounts([]) }));
  const takeovers = { shards: 0, readings: 0, lastMs: 0 };
  const counts = {
    docs: 0,
    entries: 0,
    removals: 0,
    logBytes: 0,
    checkpointBytes: 0,
    held: 0,
    refused: 0,
    diverged: 0,
  };
  return {
    agreement: { driver: 'raft', role: 'follower', leader: 'gateway-1', term: 1, revision: 1, members: [] },
    membership: { incarnation: 0, localHealth: 0, members: [], found: [], counters: {}, refused: {} },
    sharding: {
      epoch: 1,
      owned,
      own: account,
      standsBy: [],
      next: [],
      withoutStandBy: 0,
      takeovers,
      watermarksRefused: 0,
    },
    state: { ...counts, replica: '', isWhole: true, version: {}, digest: '', waitsFor: [], peers: [] },
    time: clockStatus(),
  };
}
