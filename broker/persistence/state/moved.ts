import { z } from 'zod';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { type MessageProperties, messagePropertiesSchema } from '../../properties/index.ts';

/** One delivery of a migrating session. */
export interface MovedDelivery {
  /** Mesh-wide deduplication id. */
  identity: string;
  /** The topic delivered to the client. */
  topic: string;
  /** The original topic, if `topic` has a shard prefix. */
  messageTopic?: string | undefined;
  payload: Buffer;
  /** Whether the payload was a string (see Message). */
  isText: boolean;
  qos: 1 | 2;
  messageQos: 0 | 1 | 2;
  retain: boolean;
  /** The packet id, if already sent. */
  messageId?: number | undefined;
  phase: 'queued' | 'sent' | 'released';
  share?: string | undefined;
  properties?: MessageProperties | undefined;
  /** `retained`: published with the retain flag. `filter`: the new subscription that a retained message is sent for. */
  retained?: true | undefined;
  filter?: string | undefined;
}

const HEADER_BYTES_MAX = 4 * 1_024 * 1_024;
const PAYLOAD_BYTES_MAX = 4 * 1_024 * 1_024;
const PREFIX_BYTES = 8;

const topic = z.string().min(1).max(8_192);
const packetId = z.int().min(1).max(65_535);
const sequences = z.record(z.string().max(512), z.number());
const headerSchema = z.strictObject({
  identity: z.string().min(1).max(16_384),
  topic,
  messageTopic: topic.optional(),
  isText: z.boolean(),
  qos: z.union([z.literal(1), z.literal(2)]),
  messageQos: z.union([z.literal(0), z.literal(1), z.literal(2)]),
  retain: z.boolean(),
  messageId: packetId.optional(),
  phase: z.enum(['queued', 'sent', 'released']),
  share: topic.optional(),
  properties: messagePropertiesSchema.optional(),
  retained: z.literal(true).optional(),
  filter: topic.optional(),
});

/** A session's state without its queue. */
export const sessionImageSchema = z.object({
  username: z.string().optional(),
  subscriptions: z
    .array(
      z.object({
        topic,
        qos: z.union([z.literal(0), z.literal(1), z.literal(2)]),
        rh: z.number().optional(),
        rap: z.boolean().optional(),
        nl: z.boolean().optional(),
        subscriptionIdentifier: z.number().optional(),
        stampMs: z.number().optional(),
        isProvisional: z.boolean().optional(),
        from: sequences.optional(),
      }),
    )
    .max(100_000),
  /** Packet ids of incoming QoS 2 messages awaiting PUBREL. */
  incoming: z.array(packetId).max(65_535),
  /** The `movedDigest` of each, in base64. */
  digests: z.array(z.string().max(64)),
  /** Packet ids in flight to the client. */
  inflight: z.array(packetId).max(65_535),
  /** For a session that was still migrating: ids of delivered messages that a third broker may still hold. */
  known: z.array(z.string().min(1).max(16_384)).max(65_536),
  /** See Session. */
  removed: z.array(z.tuple([topic, z.number()])).optional(),
  adopted: sequences.optional(),
});
export type SessionImage = z.output<typeof sessionImageSchema>;

/** Lengths of header and payload (u32, little-endian), the header as JSON, the payload. */
export function encodeMoved({ payload, ...rest }: MovedDelivery): Buffer {
  const header = Buffer.from(JSON.stringify(rest));
  const encoded = Buffer.allocUnsafe(PREFIX_BYTES + header.length + payload.length);
  encoded.writeUInt32LE(header.length, 0);
  encoded.writeUInt32LE(payload.length, 4);
  header.copy(encoded, PREFIX_BYTES);
  payload.copy(encoded, PREFIX_BYTES + header.length);
  return encoded;
}

/** Decodes deliveries from arbitrarily split chunks. */
export class MovedReader {
  #rest: Buffer = Buffer.alloc(0);

  get isAtEnd(): boolean {
    return this.#rest.length === 0;
  }

  /** Returns the completed deliveries, whose payloads are views of the input. Throws LINK_PROTOCOL. */
  push(bytes: Buffer): MovedDelivery[] {
    const all = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes]);
    const deliveries: MovedDelivery[] = [];
    let at = 0;
    while (all.length - at >= PREFIX_BYTES) {
      const headerBytes = all.readUInt32LE(at);
      const payloadBytes = all.readUInt32LE(at + 4);
      if (headerBytes > HEADER_BYTES_MAX || payloadBytes > PAYLOAD_BYTES_MAX) throw damaged('is too long');
      const payloadAt = at + PREFIX_BYTES + headerBytes;
      if (payloadAt + payloadBytes > all.length) break;
      const header = headerOf(all.subarray(at + PREFIX_BYTES, payloadAt));
      deliveries.push({ ...header, payload: all.subarray(payloadAt, payloadAt + payloadBytes) });
      at = payloadAt + payloadBytes;
    }
    this.#rest = all.subarray(at);
    return deliveries;
  }
}

/** Rechunks buffers into pages of `pageBytes`; the last may be shorter. */
export function* pagesOf(pieces: Iterable<Buffer>, pageBytes: number): Generator<Buffer> {
  let waiting: Buffer[] = [];
  let bytes = 0;
  for (const piece of pieces) {
    waiting.push(piece);
    bytes += piece.length;
    while (bytes >= pageBytes) {
      const all = Buffer.concat(waiting);
      yield all.subarray(0, pageBytes);
      waiting = [all.subarray(pageBytes)];
      bytes -= pageBytes;
    }
  }
  if (bytes > 0) yield Buffer.concat(waiting);
}

function headerOf(bytes: Buffer): z.output<typeof headerSchema> {
  let json: unknown;
  try {
    json = JSON.parse(bytes.toString('utf8'));
  } catch {
    throw damaged('is not JSON');
  }
  const parsed = headerSchema.safeParse(json);
  if (!parsed.success) throw damaged('is invalid');
  return parsed.data;
}

function damaged(what: string): LatticeError {
  return new LatticeError('LINK_PROTOCOL', `The header of a migrating message ${what}.`);
}
