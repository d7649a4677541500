import { createCipheriv, createDecipheriv, createHmac, hash, randomBytes } from 'node:crypto';
import { z } from 'zod';
import { migrateAccount } from '../../migrations/accounts.ts';
import { anyJson } from '../protocol/any-json.ts';
import { accountSchema } from './accounts.ts';
import { parseMosquittoHash } from './mosquitto-hash.ts';
import { userAclSchema } from './prefixes.ts';
import { scopeSchema } from './scope.ts';
import { isSignedBy, type SigningKey, signingKeyOfSeed } from './signing-key.ts';

/*
 * An account that a command manages is one retained message, so brokers persist and replicate it without the gateways.
 * It is encrypted (AES-256-GCM, bound to its topic), so a bridge or another site's broker cannot read a password hash, and
 * signed (Ed25519), so a store or the console can read it but not forge one. Both keys are derived from the site key.
 * Layout: version (1 byte), nonce (12), tag (16), ciphertext of JSON, signature (64). Version 2 differs only in its JSON.
 */
const VERSION = 3;
const SIGNATURE_BYTES = 64;
const TAG_AT = 13;
const BODY_AT = 29;

/** The only account that may write account records. Its password is derived from the site key. */
export const ADMIN_USERNAME = 'lattice-admin';

/** Unknown fields are preserved, so that adding one needs no new version. */
export const recordSchema = z
  .looseObject({
    role: z.enum(['operator', 'staff', 'reader', 'client', 'device']),
    /** Set only for users, because device passwords are derived from the site key. */
    passwordHash: accountSchema.shape.passwordHash.or(z.string().refine(parseMosquittoHash)).optional(),
    /** Absent for an account that sees all devices. */
    scope: scopeSchema.optional(),
    /** Device passwords created before this time (Unix seconds), or without a creation time, are revoked. */
    issuedSince: z.int().optional(),
    /** The creation time (Unix seconds) of the device's newest password. It serves as a generation number for revocation. */
    issue: z.int().optional(),
    /** The `issue` of the device's last removal, which tells it from an earlier device of the same name. */
    removedIssue: z.int().optional(),
    /** When the user was last removed. It distinguishes the user from an earlier one of the same name. */
    removedMs: z.int().optional(),
    certificate: z.string().optional(),
    /** When the certificate with this issue number expires. */
    certificateExpiry: z.object({ issue: z.int(), atMs: z.int() }).optional(),
    acl: userAclSchema.optional(),
    /** Set for a device that has an upload URL: the kind of sender. */
    httpKind: z.string().optional(),
    /** The settings of a polled device, which may hold secrets; see core/inputs/polling. */
    poll: anyJson.optional(),
    /**
     * When this account was declared to belong to another broker's MQTT bridge, rather than to a direct client. Absent for other accounts.
     */
    bridgeSinceMs: z.int().optional(),
    /** Whether that bridge's devices may have names without the account's prefix. */
    isUnprefixed: z.boolean().optional(),
    /** Whether the account shares Bluetooth sensors with other such accounts. It outlasts a removal, so that those keep their names. */
    isReceiver: z.boolean().optional(),
    /** Set until the import that created the device has saved its login. A repeated import then returns that login again. */
    isUnsaved: z.boolean().optional(),
    /** Whether the account was imported from Mosquitto. */
    isImported: z.boolean().optional(),
    /** A removed account keeps its record, because derived and configured passwords would otherwise be valid again. */
    isRemoved: z.boolean(),
    /** Ids of the latest changes that took something away; see revocations.ts. */
    revocations: z.array(z.string()).optional(),
    /** Orders the records of one account. */
    updatedMs: z.int(),
  })
  .refine(({ role, scope }) => !scope || role === 'staff' || role === 'reader', 'only staff and readers have a scope');
export type AccountRecord = z.infer<typeof recordSchema>;

export function accountTopic(site: string, username: string): string {
  return `lattice/v1/${site}/accounts/${username}`;
}

/** Makes one topic level of a username, which may hold any character if it was imported. decodeURIComponent reverses it. */
export function escapeUsername(username: string): string {
  return username.replace(/[%/+#]/g, encodeURIComponent);
}

const accountKeys = new Map<string, string>();

/** Derives the key that decrypts and verifies account records but cannot sign them: a secret and a public key, joined by a dot. */
export function accountKeyOf(siteKey: string): string {
  return accountKeys.getOrInsertComputed(siteKey, () => `${secretOf(siteKey)}.${signerOf(siteKey).publicKey}`);
}

export function encodeAccount(siteKey: string, topic: string, record: AccountRecord): Buffer {
  const nonce = randomBytes(TAG_AT - 1);
  const cipher = createCipheriv('aes-256-gcm', keyOf(secretOf(siteKey), topic), nonce);
  const body = Buffer.concat([cipher.update(JSON.stringify(record)), cipher.final()]);
  const signed = Buffer.concat([Buffer.of(VERSION), nonce, cipher.getAuthTag(), body]);
  return Buffer.concat([signed, Buffer.from(signerOf(siteKey).sign(statementOf(topic, signed)), 'hex')]);
}

/**
 * Caches the JSON of verified account records, by a hash of key, topic and payload. Several components in one process decode the same
 * records, and would otherwise each verify the signature.
 */
const verified = new Map<string, string>();
/** Each component reads all records in order, so a cache smaller than the largest fleet would never hit. */
const VERIFIED_MAX = 300_000;

/** Throws unless the payload was encoded for this topic with the site key that accountKey derives from. */
export function decodeAccount(accountKey: string, topic: string, payload: Buffer): AccountRecord {
  if (payload[0] !== VERSION && payload[0] !== 2) throw new Error(`unknown account record version ${payload[0]}`);
  const digest = hash('sha256', JSON.stringify([accountKey, topic, payload.toString('base64')]), 'base64');
  const known = verified.get(digest);
  if (known !== undefined) return JSON.parse(known);
  const [secret = '', publicKey = ''] = accountKey.split('.');
  const signed = payload.subarray(0, -SIGNATURE_BYTES);
  const record = decrypt(secret, topic, signed);
  if (!isSignedBy(publicKey, statementOf(topic, signed), payload.toString('hex', signed.length)))
    throw new Error('invalid signature');
  verified.set(digest, JSON.stringify(record));
  if (verified.size > VERIFIED_MAX) verified.delete(verified.keys().next().value as string);
  return record;
}

/** Decodes a record from a broker's disk, which may be version 1: unsigned, and encrypted with the site key itself. */
export function decodeStoredAccount(siteKey: string, topic: string, payload: Buffer): AccountRecord {
  return payload[0] === 1 ? decrypt(siteKey, topic, payload) : decodeAccount(accountKeyOf(siteKey), topic, payload);
}

function decrypt(secret: string, topic: string, payload: Buffer): AccountRecord {
  const nonce = payload.subarray(1, TAG_AT);
  const decipher = createDecipheriv('aes-256-gcm', keyOf(secret, topic), nonce, { authTagLength: BODY_AT - TAG_AT });
  decipher.setAuthTag(payload.subarray(TAG_AT, BODY_AT));
  const body = Buffer.concat([decipher.update(payload.subarray(BODY_AT)), decipher.final()]);
  const json: unknown = JSON.parse(body.toString('utf8'));
  return recordSchema.parse(payload[0] === VERSION ? json : migrateAccount(json, recordSchema));
}

function keyOf(secret: string, topic: string): Buffer {
  return createHmac('sha256', secret).update(`account-record/${topic}`).digest();
}

function secretOf(siteKey: string): string {
  return createHmac('sha256', siteKey).update('lattice/v1/account-secret').digest('base64url');
}

/** Cached by site key: importing an Ed25519 key is the slowest step in handling a record. */
const signers = new Map<string, SigningKey>();

function signerOf(siteKey: string): SigningKey {
  const signer =
    signers.get(siteKey) ??
    signingKeyOfSeed(createHmac('sha256', siteKey).update('lattice/v1/account-signer').digest());
  signers.set(siteKey, signer);
  return signer;
}

function statementOf(topic: string, signed: Buffer): string {
  return `lattice account record\n${topic}\n${signed.toString('base64')}`;
}
