export { type HeldLock, Lock, lockPrefix } from '../../../core/coordination/lock.ts';
export { type RecipeDeps, retrying } from '../../../core/coordination/retry.ts';
export { Session } from '../../../core/coordination/session.ts';
export type { CallOptions, Coordinator, CoordinatorStatus, ReadOptions } from '../../../core/coordination/types.ts';
export type {
  Compare,
  KeyRange,
  KeyValue,
  Lease,
  Operation,
  Transaction,
  TransactionResult,
  WatchBatch,
  WatchEvent,
} from '../../../core/protocol/kv-store.ts';
export { etcdDriverSchema, openEtcdCoordinator } from './drivers/etcd/index.ts';
export {
  checkZooKeeper,
  openZooKeeperCoordinator,
  pingZooKeeper,
  zooKeeperDriverSchema,
} from './drivers/zookeeper/index.ts';
export { Election, type Leader } from './recipes/election.ts';
export { claimFence, fencedTransaction, isHolder } from './recipes/fenced.ts';
export { type FollowDeps, type Followed, type FollowHandlers, follow } from './recipes/follow.ts';
