export { originOf } from './adoption.ts';
export type { Applied } from './applied.ts';
export {
  BATCH_BYTES_MAX,
  type BatchMessage,
  type BatchRecord,
  type LinkOrigin,
  messageBytesMax,
  type ShareTarget,
} from './batch.ts';
export { type FeedMark, zeroPerShard } from './feed-state.ts';
export { fingerprintOf, isRetransmission, movedDigest } from './fingerprint.ts';
export { IngestedCursor } from './ingested.ts';
export { formerPeer } from './intake.ts';
export {
  BATCH_MESSAGES_MAX,
  createDelivery,
  type Delivery,
  type DeliveryId,
  deliveryIdOf,
  identityOf,
  lesserQos,
  type Message,
  ownBytes,
  ownMessage,
  type Qos,
  sequenceOf,
  shardedTopic,
  shareIdOf,
  type VolatileMessage,
  volatileMessage,
} from './message.ts';
export { messagesOf } from './messages-of.ts';
export {
  encodeMoved,
  type MovedDelivery,
  MovedReader,
  pagesOf,
  type SessionImage,
  sessionImageSchema,
} from './moved.ts';
export { OutboundQueue } from './outbound-queue.ts';
export {
  MQTT5_MARK,
  NO_SHARD,
  type Receipt,
  type ReceiptContext,
  ReceiptsWriter,
  shardsOf,
  withProperties,
} from './receipts.ts';
export {
  type BrokerRecord,
  decodeRecord,
  encodeRecord,
  type PublishRecord,
  type Sequences,
  type SessionExpiry,
  type StoredSubscription,
  unknownRecordFormat,
  type WillPacket,
} from './records.ts';
export { type Retained, RetainedStore, retainedMessage } from './retained-store.ts';
export { BRIDGE_SESSION_PREFIX, Session, standbyFor } from './session.ts';
export { accountOf, clientIdOf, sessionKey } from './session-key.ts';
export { latest, trimKnown } from './session-moves.ts';
export { wantsRetained } from './session-subscriptions.ts';
export { ShareGroups } from './share-groups.ts';
export { type SnapshotFrame, SnapshotLoader, snapshotFrames } from './snapshot.ts';
export { BrokerState, type StateLimits } from './state.ts';
export { parseShardFilter, type Receiver, SubscriptionIndex } from './subscription-index.ts';
export type { Will } from './wills.ts';
