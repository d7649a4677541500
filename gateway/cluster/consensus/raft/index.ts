export { type AnyConfChange, asConfChangeV2 } from './conf-change.ts';
export { decodeConfChange, encodeConfChange } from './conf-change-data.ts';
export type { LogSink, RaftConfig } from './config.ts';
export { isTransferVote } from './election.ts';
export { RaftError, RaftInvariantError } from './errors.ts';
export { MemoryStorage } from './log/index.ts';
export { RawNode } from './raw-node.ts';
export type { Ready } from './ready.ts';
export { entriesBytes, entryBytes, NO_LIMIT } from './size.ts';
export type { Progress } from './tracker/index.ts';
export {
  type ConfChangeSingle,
  type ConfChangeTransition,
  type ConfChangeV2,
  type ConfState,
  type Entry,
  type HardState,
  LOCAL_APPEND_THREAD,
  LOCAL_APPLY_THREAD,
  type Message,
  type MessageType,
  NONE,
  type NodeId,
  type ReadState,
  type Role,
  type Snapshot,
  StorageError,
} from './types.ts';
