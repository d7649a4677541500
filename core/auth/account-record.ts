import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto';
import { z } from 'zod';
import { accountSchema } from './accounts.ts';
import { grantsSchema } from './grants.ts';
import { parseMosquittoHash } from './mosquitto-hash.ts';

/*
 * An account that a command manages is one retained message, so brokers persist and replicate it without the gateways.
 * It is encrypted with a key derived from the site key (AES-256-GCM, bound to its topic): a bridge or another site's broker
 * can neither read a password hash nor forge a record. Layout: version (1 byte), nonce (12), tag (16), ciphertext of JSON.
 */
const VERSION = 1;
const TAG_AT = 13;
const BODY_AT = 29;

/** The only account that may write account records. Its password is derived from the site key. */
export const ADMIN_USERNAME = 'lattice-admin';

/** Unknown fields are preserved, so that adding one needs no new version. */
export const recordSchema = z.looseObject({
  role: z.enum(['operator', 'reader', 'client', 'device']),
  /** Users only. */
  passwordHash: accountSchema.shape.passwordHash.or(z.string().refine(parseMosquittoHash)).optional(),
  /** Device passwords with a lower issue number, or none, are revoked. */
  issuedSince: z.int().optional(),
  /** The issue number of the last password that a command printed. */
  issue: z.int().optional(),
  /** The fingerprint of the device's client certificate. */
  certificate: z.string().optional(),
  acl: grantsSchema.optional(),
  /** Imported from Mosquitto. */
  isImported: z.boolean().optional(),
  /** A removed account keeps its record, because derived and configured passwords would otherwise be valid again. */
  isRemoved: z.boolean(),
  /** Orders the records of one account; the latest wins. */
  updatedMs: z.int(),
});
export type AccountRecord = z.infer<typeof recordSchema>;

export function accountTopic(site: string, username: string): string {
  return `lattice/v1/${site}/accounts/${username}`;
}

/** Makes one topic level of a username, which may hold any character if it was imported. decodeURIComponent reverses it. */
export function escapeUsername(username: string): string {
  return username.replace(/[%/+#]/g, encodeURIComponent);
}

export function encodeAccount(siteKey: string, topic: string, record: AccountRecord): Buffer {
  const nonce = randomBytes(TAG_AT - 1);
  const cipher = createCipheriv('aes-256-gcm', keyOf(siteKey, topic), nonce);
  const body = Buffer.concat([cipher.update(JSON.stringify(record)), cipher.final()]);
  return Buffer.concat([Buffer.of(VERSION), nonce, cipher.getAuthTag(), body]);
}

/** Throws unless encodeAccount made the payload with this key and topic. */
export function decodeAccount(siteKey: string, topic: string, payload: Buffer): AccountRecord {
  if (payload[0] !== VERSION) throw new Error(`unknown account record version ${payload[0]}`);
  const nonce = payload.subarray(1, TAG_AT);
  const decipher = createDecipheriv('aes-256-gcm', keyOf(siteKey, topic), nonce, { authTagLength: BODY_AT - TAG_AT });
  decipher.setAuthTag(payload.subarray(TAG_AT, BODY_AT));
  const body = Buffer.concat([decipher.update(payload.subarray(BODY_AT)), decipher.final()]);
  return recordSchema.parse(JSON.parse(body.toString('utf8')));
}

function keyOf(siteKey: string, topic: string): Buffer {
  return createHmac('sha256', siteKey).update(`account-record/${topic}`).digest();
}
