export { INTRODUCTIONS } from './check-delta.ts';
export { SYNC_DEFAULTS, type SyncEffect, type SyncEvent } from './events.ts';
export { decodeMessage, encodeMessage } from './message-codec.ts';
export type { SyncMessage, SyncRefusal } from './messages.ts';
export { isSite, siteName } from './site-name.ts';
export { SyncNode } from './sync-node.ts';
