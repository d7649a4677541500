import { z } from 'zod';
import type { ByteReader, ByteWriter } from '../../core/base/bytes/index.ts';
import { PROPERTY, propertiesEnd, typeOf, valueEnd, varintEnd } from './wire.ts';

export const messagePropertiesSchema = z.strictObject({
  /** The properties that are forwarded unchanged, as base64. Decoding them would lose the order of user properties. */
  encoded: z.string(),
  /** The Message Expiry Interval, and the wall time at which the first broker received the message. */
  expiry: z.strictObject({ intervalS: z.uint32(), sinceMs: z.number() }).optional(),
});

/** The MQTT 5 properties that travel with a message. */
export type MessageProperties = z.output<typeof messagePropertiesSchema>;
type Expiry = NonNullable<MessageProperties['expiry']>;

/**
 * In journal batches and link frames, this byte shows that properties precede a message's flags. As flags it would be the invalid
 * QoS 3.
 */
export const PROPERTIES_MARKER = 3;

/** Parses the valid property block at `start` of a PUBLISH or will. Undefined if nothing needs forwarding. */
export function forwardedProperties(bytes: Buffer, start: number, nowMs: number): MessageProperties | undefined {
  if (bytes[start] === 0) return undefined;
  const end = propertiesEnd(bytes, start);
  const parts: Buffer[] = [];
  let expiry: Expiry | undefined;
  for (let at = varintEnd(bytes, start); at < end;) {
    const id = bytes[at] as number;
    const next = valueEnd(bytes, at + 1, typeOf(id));
    if (id === PROPERTY.messageExpiryInterval) expiry = { intervalS: bytes.readUInt32BE(at + 1), sinceMs: nowMs };
    else if (id !== PROPERTY.topicAlias && id !== PROPERTY.willDelayInterval) parts.push(bytes.subarray(at, next));
    at = next;
  }
  if (parts.length === 0 && expiry === undefined) return undefined;
  return { encoded: Buffer.concat(parts).toString('base64'), ...(expiry && { expiry }) };
}

/** Starts the expiry of a will when it is published. */
export function receivedAt(properties: MessageProperties | undefined, nowMs: number): MessageProperties | undefined {
  return properties?.expiry ? { ...properties, expiry: { ...properties.expiry, sinceMs: nowMs } } : properties;
}

export function encodedBytes(properties: MessageProperties | undefined): number {
  return properties === undefined ? 0 : Buffer.byteLength(properties.encoded, 'base64');
}

/** An interval of 0 lasts a second, so that the message reaches connected subscribers. */
export function isExpired(properties: MessageProperties | undefined, nowMs: number): boolean {
  const expiry = properties?.expiry;
  return expiry !== undefined && waitedS(expiry, nowMs) >= Math.max(1, expiry.intervalS);
}

/** The interval to forward [MQTT-3.3.2-6]. */
export function remainingS(expiry: Expiry, nowMs: number): number {
  return Math.max(0, expiry.intervalS - waitedS(expiry, nowMs));
}

function waitedS({ sinceMs }: Expiry, nowMs: number): number {
  return Math.max(0, Math.floor((nowMs - sinceMs) / 1_000));
}

/** Writes nothing, or: the marker, varint length and bytes, u8 whether it expires, and if so u32 interval and f64 start. */
export function writeProperties(writer: ByteWriter, properties: MessageProperties | undefined): void {
  if (properties === undefined) return;
  const { encoded, expiry } = properties;
  writer.byte(PROPERTIES_MARKER);
  writer.sized(Buffer.from(encoded, 'base64'));
  writer.byte(expiry === undefined ? 0 : 1);
  if (expiry === undefined) return;
  writer.uint(4, expiry.intervalS);
  writer.finite(expiry.sinceMs);
}

/** Reads what follows the marker. */
export function readProperties(reader: ByteReader): MessageProperties {
  const encoded = reader.sized().toString('base64');
  return reader.flag() ? { encoded, expiry: { intervalS: reader.uint(4), sinceMs: reader.finite() } } : { encoded };
}

/** Returns the properties with one more, which is given in its wire encoding. */
export function appended(properties: MessageProperties | undefined, added: Buffer): MessageProperties {
  const encoded = Buffer.concat([Buffer.from(properties?.encoded ?? '', 'base64'), added]);
  return { ...properties, encoded: encoded.toString('base64') };
}
