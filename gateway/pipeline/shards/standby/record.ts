import { unknownVersion } from '../../../../core/files/index.ts';

/** A message of a shard that another gateway owns, as it came. */
export interface MirroredMessage {
  shard: number;
  /** Without the shard's prefix. */
  topic: string;
  payload: Uint8Array;
  /** By the wall time of the mesh. */
  receivedMs: number;
}

/** version, shard, receivedMs, bytes of the topic; then topic and payload. */
const HEAD_BYTES = 12;
const VERSION = 1;

export function encodeMirrored({ shard, topic, payload, receivedMs }: MirroredMessage): Uint8Array {
  const topicBytes = Buffer.byteLength(topic);
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + topicBytes + payload.length);
  bytes.writeUInt8(VERSION, 0);
  bytes.writeUInt8(shard, 1);
  bytes.writeDoubleBE(receivedMs, 2);
  bytes.writeUInt16BE(topicBytes, 10);
  bytes.write(topic, HEAD_BYTES, 'utf8');
  bytes.set(payload, HEAD_BYTES + topicBytes);
  return bytes;
}

/** Undefined for bytes that are no record of this version. */
export function decodeMirrored(record: Uint8Array): MirroredMessage | undefined {
  const bytes = Buffer.from(record.buffer, record.byteOffset, record.byteLength);
  if (bytes.length < HEAD_BYTES || bytes[0] !== VERSION || (bytes[1] as number) > 63) return undefined;
  const payloadAt = HEAD_BYTES + bytes.readUInt16BE(10);
  if (payloadAt > bytes.length) return undefined;
  return {
    shard: bytes[1] as number,
    receivedMs: bytes.readDoubleBE(2),
    topic: bytes.toString('utf8', HEAD_BYTES, payloadAt),
    payload: bytes.subarray(payloadAt),
  };
}

/** The FormatCheck of the standby log. */
export function unknownMirroredFormat(record: Buffer): string | undefined {
  return unknownVersion(record[0], [VERSION]);
}
