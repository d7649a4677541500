import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Qos } from '../../persistence/state/index.ts';
import type { Outbox } from '../validation/index.ts';

const PUBLISH = 0x30;
const FLAG_DUP = 0x08;
const FLAG_RETAIN = 0x01;
const TEXT_BYTES_MAX = 65_535;
const REMAINING_BYTES_MAX = 268_435_455;

export interface PublishPacket {
  topic: string;
  payload: Buffer | string;
  qos: Qos;
  retain: boolean;
  dup: boolean;
  packetId: number | undefined;
  properties?: Buffer;
}

export function publishBytes({ topic, qos, payload, properties }: PublishPacket): number {
  const remaining = remainingBytes(Buffer.byteLength(topic) + Buffer.byteLength(payload), qos, properties);
  return 1 + varintBytes(remaining) + remaining;
}

function remainingBytes(contentBytes: number, qos: Qos, properties: Buffer | undefined): number {
  const propertyBytes = properties === undefined ? 0 : varintBytes(properties.length) + properties.length;
  return 2 + contentBytes + (qos > 0 ? 2 : 0) + propertyBytes;
}

/** Encodes a PUBLISH (section 3.3). Throws TOPIC_INVALID or PACKET_TOO_LARGE beyond MQTT's limits. */
export function writePublish(outbox: Outbox, packet: PublishPacket): void {
  const { topic, qos, packetId, properties } = packet;
  const payload = typeof packet.payload === 'string' ? Buffer.from(packet.payload) : packet.payload;
  const topicBytes = Buffer.byteLength(topic);
  if (topicBytes > TEXT_BYTES_MAX)
    throw new LatticeError('TOPIC_INVALID', `Invalid topic length: ${topicBytes} bytes.`);
  const remaining = remainingBytes(topicBytes + payload.length, qos, properties);
  if (remaining > REMAINING_BYTES_MAX)
    throw new LatticeError('PACKET_TOO_LARGE', `Packet too large: ${remaining} bytes.`);
  let at = outbox.reserve(1 + varintBytes(remaining) + remaining);
  const into = outbox.buffer;
  into[at++] = PUBLISH | (qos << 1) | (packet.dup ? FLAG_DUP : 0) | (packet.retain ? FLAG_RETAIN : 0);
  at = writeVarint(into, at, remaining);
  into[at++] = topicBytes >> 8;
  into[at++] = topicBytes & 0xff;
  at += into.write(topic, at);
  if (qos > 0 && packetId !== undefined) {
    into[at++] = packetId >> 8;
    into[at++] = packetId & 0xff;
  }
  if (properties !== undefined) {
    at = writeVarint(into, at, properties.length);
    into.set(properties, at);
    at += properties.length;
  }
  into.set(payload, at);
}

export function varintBytes(value: number): number {
  if (value < 128) return 1;
  if (value < 16_384) return 2;
  return value < 2_097_152 ? 3 : 4;
}

function writeVarint(into: Buffer, offset: number, value: number): number {
  let at = offset;
  let rest = value;
  while (rest > 127) {
    into[at++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  into[at++] = rest;
  return at;
}
