export { etcdDriverSchema, openEtcdCoordinator } from './drivers/etcd/index.ts';
export { checkZooKeeper, openZooKeeperCoordinator, zooKeeperDriverSchema } from './drivers/zookeeper/index.ts';
export {
  claimFence,
  Election,
  Fence,
  fencedTransaction,
  type HeldLock,
  isHolder,
  type Leader,
  Lock,
  lockPrefix,
  type RecipeDeps,
  retrying,
  Session,
  type TokenStore,
} from './recipes/index.ts';
export type {
  CallOptions,
  Compare,
  Consistency,
  Coordinator,
  CoordinatorStatus,
  KeyRange,
  KeyValue,
  Lease,
  Operation,
  ReadOptions,
  Transaction,
  TransactionResult,
  WatchBatch,
  WatchEvent,
} from './types.ts';
