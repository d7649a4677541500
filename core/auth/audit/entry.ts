import { createHash } from 'node:crypto';
import { z } from 'zod';
import { isSignedBy, type SigningKey } from '../index.ts';
import { canonicalJson } from './canonical-json.ts';

/** Hashes and keys are lower-case hexadecimal, because base64 has several encodings of the same bytes. */
const hashSchema = z.string().regex(/^[0-9a-f]{64}$/);
const publicKeySchema = z.string().regex(/^[0-9a-f]{64}$/);

const detailsSchema = z.record(z.string(), z.json());

/** An audit event: its name and details. */
export const actSchema = z.object({ act: z.string().min(1).max(200), details: detailsSchema });

export const entrySchema = z.strictObject({
  /** Starts at 1 and has no gaps. */
  sequence: z.number().int().positive(),
  /** Wall time claimed by the author's gateway; only `sequence` orders entries. An integer, except in some early entries. */
  atMs: z.number().nonnegative(),
  author: z.string().min(1).max(200),
  ...actSchema.shape,
  /** The hash of the entry before; NO_HASH for the first. */
  previousHash: hashSchema,
  /** SHA-256 of the canonical JSON of all of the above. */
  hash: hashSchema,
  /** The author's Ed25519 signature of the hash. */
  signature: z.string().regex(/^[0-9a-f]{128}$/),
});

export type Act = z.infer<typeof actSchema>;
export type AuditEntry = z.infer<typeof entrySchema>;
type Unsigned = Omit<AuditEntry, 'hash' | 'signature'>;

export const NO_HASH = '0'.repeat(64);

/** Events that manage the audit log's own authors. */
export const GENESIS = 'ledger.genesis';
export const ADD_AUTHOR = 'ledger.author.add';
export const REVOKE_AUTHOR = 'ledger.author.revoke';

export const authorDetailsSchema = z.object({ author: z.string().min(1).max(200), publicKey: publicKeySchema });
export const revocationDetailsSchema = z.object({ author: z.string().min(1).max(200) });

export function signEntry(unsigned: Unsigned, key: SigningKey): AuditEntry {
  const hash = hashOf(unsigned);
  return { ...unsigned, hash, signature: key.sign(statementOf(hash)) };
}

export function hashOf({ sequence, atMs, author, act, details, previousHash }: Unsigned): string {
  const text = canonicalJson({ sequence, atMs, author, act, details, previousHash });
  return createHash('sha256').update(text).digest('hex');
}

export function hasGoodSignature(entry: AuditEntry, publicKey: string): boolean {
  return isSignedBy(publicKey, statementOf(entry.hash), entry.signature);
}

/** The text to sign. Its prefix gives domain separation: a signature made for another purpose is invalid here. */
function statementOf(hash: string): string {
  return `lattice ledger entry, version 1: ${hash}`;
}
