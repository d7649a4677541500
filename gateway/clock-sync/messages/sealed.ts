import { createHmac, hkdfSync, timingSafeEqual } from 'node:crypto';
import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { type ClockMessage, clockMessageSchema } from '../core/index.ts';

/*
 * Clock messages for unauthenticated paths: "LCM", 16 bytes of HMAC-SHA256 over the rest, then JSON that names sender and
 * receiver. Probes on the same path begin with "LCP". Replays are rejected by their round number.
 */
const MAGIC = Buffer.from('LCM');
const TAG_BYTES = 16;
const HEAD_BYTES = MAGIC.length + TAG_BYTES;
const SEALED_BYTES_MAX = 16 * 1024;

const envelopeSchema = z.strictObject({
  site: z.string().max(64),
  from: z.string().max(64),
  to: z.string().max(64),
  message: clockMessageSchema,
});

export interface Sealed {
  site: string;
  from: string;
  to: string;
  message: ClockMessage;
}

/** Derives the site's clock message key with HKDF-SHA256 (RFC 5869), to keep it separate from other uses of the site key. */
export function messageKey(siteKey: string): Buffer {
  return Buffer.from(hkdfSync('sha256', siteKey, '', 'lattice/clock-message/v1', 32));
}

export function isSealed(bytes: Uint8Array): boolean {
  return MAGIC.equals(bytes.subarray(0, MAGIC.length));
}

export function seal(key: Buffer, envelope: Sealed): Buffer {
  const body = Buffer.from(JSON.stringify(envelope));
  return Buffer.concat([MAGIC, tagOf(key, body), body]);
}

/** Undefined if the message is malformed or fails authentication. */
export function unseal(key: Buffer, bytes: Uint8Array): Sealed | undefined {
  if (!isSealed(bytes) || bytes.length < HEAD_BYTES || bytes.length > SEALED_BYTES_MAX) return undefined;
  const body = bytes.subarray(HEAD_BYTES);
  if (!timingSafeEqual(bytes.subarray(MAGIC.length, HEAD_BYTES), tagOf(key, body))) return undefined;
  return tryParseJson(body, envelopeSchema);
}

function tagOf(key: Buffer, body: Uint8Array): Buffer {
  return createHmac('sha256', key).update(body).digest().subarray(0, TAG_BYTES);
}
