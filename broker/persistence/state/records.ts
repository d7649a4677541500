import { LatticeError, unsupportedFormat } from '../../../core/base/errors/index.ts';
import { jsonFields, unknownKind, unknownVersion } from '../../../core/base/files/index.ts';
import type { MessageProperties } from '../../properties/index.ts';
import {
  BATCH_VERSION,
  type BatchRecord,
  decodeBatch,
  encodeBatch,
  type LinkOrigin,
  PACKETS_VERSION,
  type ShareTarget,
} from './batch.ts';
import type { FeedRecord } from './feed-state.ts';
import type { DeliveryId, Qos } from './message.ts';
import { BATCH_MESSAGES_MAX } from './message.ts';
import { RECEIPTS_VERSION, type Receipt } from './receipts.ts';
import type { StampsPutBack } from './retained-store.ts';

/**
 * The journal records every change of the persistent state, in order; the state is a fold over them (state.ts).
 *
 * Batches have their own encoding (batch.ts). Other records are: u8 version, u32 header length, JSON header, raw payload.
 */
export interface PublishRecord {
  kind: 'publish';
  topic: string;
  payload: Buffer;
  properties?: MessageProperties | undefined;
  qos: Qos;
  retain: boolean;
  /** The hybrid clock (core/base/time/hlc.ts) for a retained message, otherwise wall time. */
  stampMs: number;
  /** The broker where it was published. */
  origin: string;
  /** The publisher; undefined for the broker itself and for links. */
  clientId?: string;
  /** Packet id of a QoS 2 message awaiting PUBREL. */
  messageId?: number;
  /** This is clientId's will; applying the record clears the stored will. */
  will?: true;
  /** The number of the connection that owned the will. */
  connection?: number;
  link?: LinkOrigin;
  /** The chosen member of each shared subscription. */
  shares?: ShareTarget[];
  /** For a bridged message: the brokers that it has passed. clientId is then the bridge's session. */
  path?: string[];
  /** The shard, receive time and account, if gateways ingest the topic. */
  receipt?: Receipt;
}

export const receivedMsOf = ({ receipt, stampMs }: PublishRecord): number => receipt?.receivedMs ?? stampMs;

/** For each broker's journal (`broker/incarnation`), a sequence of its messages; see sequenceOf. */
export type Sequences = Record<string, number>;

/** Aedes's subscription type, with the MQTT 5 options. The last three fields are set only on a broker with peers. */
export interface StoredSubscription {
  topic: string;
  qos: Qos;
  rh?: number;
  rap?: boolean;
  nl?: boolean;
  subscriptionIdentifier?: number;
  /** Orders a client's changes of a filter across brokers: the claim of the connection that sent it, plus a count. */
  stampMs?: number | undefined;
  /** It was added to this copy of the session while another copy may exist, which may have had it for longer and more of its messages. */
  isProvisional?: boolean | undefined;
  /** The first messages that this copy takes from links. An older copy of the session has had those before them. */
  from?: Sequences | undefined;
}

export interface WillPacket {
  topic: string;
  qos: Qos;
  retain: boolean;
  properties?: MessageProperties | undefined;
  /** The Will Delay Interval. */
  delayS?: number | undefined;
  /** The timestamp of its connection's claim on the client id. */
  claimMs?: number | undefined;
}

export interface SessionExpiry {
  intervalS: number;
  /** Wall time of the disconnect. Undefined while the client is connected, and when the clock was not synchronized. */
  sinceMs?: number | undefined;
}

export type BrokerRecord =
  | PublishRecord
  | BatchRecord
  | FeedRecord
  /** A client connected with clean=0; creates its session if needed. */
  | { kind: 'session'; clientId: string; username: string; isGateway?: boolean }
  | { kind: 'expiry'; clientId: string; expiry: SessionExpiry | undefined }
  | { kind: 'end'; clientId: string }
  | { kind: 'subscribe'; clientId: string; subscriptions: StoredSubscription[] }
  /** `stampMs`: as in StoredSubscription. */
  | { kind: 'unsubscribe'; clientId: string; filters: string[]; stampMs?: number | undefined }
  /** Assigns a packet id to an outgoing delivery. */
  | { kind: 'sent'; clientId: string; id: DeliveryId; messageId: number }
  /** PUBREC received. */
  | { kind: 'received'; clientId: string; messageId: number }
  /** PUBACK or PUBCOMP received. */
  | { kind: 'acked'; acks: [clientId: string, ids: DeliveryId[]][] }
  /** PUBREL received. Without a packet id, clears all incoming QoS 2 messages. */
  | { kind: 'released'; clientId: string; messageId?: number }
  | {
      kind: 'will';
      clientId: string;
      brokerId: string;
      connection?: number | undefined;
      will: WillPacket;
      payload: Buffer;
    }
  /** Clears this connection's will, or any will if `connection` is absent. */
  | { kind: 'willGone'; clientId: string; connection?: number | undefined }
  /** A retained message merged from a peer. */
  | {
      kind: 'retained';
      topic: string;
      payload: Buffer;
      qos: Qos;
      stampMs: number;
      stampBroker: string;
      properties?: MessageProperties | undefined;
    }
  /** The wall clock stepped back; earlier timestamps are shifted to match. */
  | ({ kind: 'putBack' } & StampsPutBack)
  /** Starts a session's migration to this broker, with its state except the queue. */
  | {
      kind: 'moveBegin';
      clientId: string;
      from: string;
      subscriptions: StoredSubscription[];
      /** Packet ids of incoming QoS 2 messages awaiting PUBREL. */
      incoming: number[];
      /** The digests of those messages, in base64; see fingerprint.ts. */
      digests?: string[];
      /** The filters that the client has unsubscribed from, and when. */
      removed?: [filter: string, stampMs: number][];
      /** Packet ids in flight to the client. */
      inflight: number[];
      /** Ids of the messages already delivered at the source broker. */
      known: string[];
    }
  /** Removes the deliveries that have migrated to another broker. */
  | { kind: 'given'; clientId: string; ids: DeliveryId[] }
  /** Migrated deliveries, encoded by moved.ts. */
  | { kind: 'moved'; clientId: string; from: string; payload: Buffer }
  /** The migration from that broker is complete. */
  | { kind: 'moveEnd'; clientId: string; from: string };

const VERSION = 1;
const BATCH_VERSIONS = [PACKETS_VERSION, BATCH_VERSION, RECEIPTS_VERSION];
const PREFIX_BYTES = 5;
const EMPTY: Buffer = Buffer.alloc(0);

/** Throws INTERNAL when a batch has more than BATCH_MESSAGES_MAX messages. */
export function encodeRecord(record: BrokerRecord): Buffer {
  if (record.kind === 'batch') {
    if (record.messages.length <= BATCH_MESSAGES_MAX) return encodeBatch(record);
    throw new LatticeError('INTERNAL', `Invalid batch size: ${record.messages.length} messages.`);
  }
  let payload: Buffer = EMPTY;
  let header: string;
  if ('payload' in record) {
    const { payload: bytes, ...rest } = record;
    payload = bytes;
    header = JSON.stringify(rest);
  } else {
    header = JSON.stringify(record);
  }
  const headerBytes = Buffer.byteLength(header);
  const encoded = Buffer.allocUnsafe(PREFIX_BYTES + headerBytes + payload.length);
  encoded[0] = VERSION;
  encoded.writeUInt32LE(headerBytes, 1);
  encoded.write(header, PREFIX_BYTES, 'utf8');
  payload.copy(encoded, PREFIX_BYTES + headerBytes);
  return encoded;
}

/** Payloads are views of `bytes`. Throws FORMAT_UNSUPPORTED. */
export function decodeRecord(bytes: Uint8Array): BrokerRecord {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (BATCH_VERSIONS.includes(buffer[0] as number)) return decodeBatch(buffer);
  const unknown = unknownRecordFormat(buffer);
  if (unknown !== undefined) throw unsupportedFormat('A journal record', unknown);
  const headerEnd = PREFIX_BYTES + buffer.readUInt32LE(1);
  // No validation is needed: the log checks every frame's CRC.
  const record = JSON.parse(buffer.toString('utf8', PREFIX_BYTES, headerEnd)) as BrokerRecord;
  if (CARRIES_PAYLOAD.has(record.kind)) (record as PublishRecord).payload = buffer.subarray(headerEnd);
  return record;
}

const CARRIES_PAYLOAD: ReadonlySet<BrokerRecord['kind']> = new Set(['publish', 'will', 'retained', 'moved']);

const KINDS = Object.keys({
  publish: true,
  session: true,
  expiry: true,
  end: true,
  subscribe: true,
  unsubscribe: true,
  sent: true,
  received: true,
  acked: true,
  released: true,
  will: true,
  willGone: true,
  retained: true,
  putBack: true,
  moveBegin: true,
  given: true,
  moved: true,
  moveEnd: true,
  feedEpoch: true,
  feedCommit: true,
  feedLoss: true,
} satisfies Record<Exclude<BrokerRecord['kind'], 'batch'>, true>);
const LEADING_KIND = /^\{"kind":"(\w+)"/;

/** Describes why this release cannot read a journal record; undefined if it can. */
export function unknownRecordFormat(record: Buffer): string | undefined {
  if (record[0] !== VERSION) return unknownVersion(record[0], [VERSION, ...BATCH_VERSIONS]);
  if (record.length < PREFIX_BYTES) return 'no header';
  const header = record.subarray(PREFIX_BYTES, PREFIX_BYTES + record.readUInt32LE(1));
  // Match the kind by regex first: it usually leads the JSON, and this saves parsing the whole journal.
  return unknownKind(LEADING_KIND.exec(header.toString('latin1', 0, 32))?.[1] ?? jsonFields(header)['kind'], KINDS);
}
