import { z } from 'zod';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import { canonicalJson, type Json } from './canonical-json.ts';
import {
  ADD_AUTHOR,
  type AuditEntry,
  authorDetailsSchema,
  entrySchema,
  GENESIS,
  hasGoodSignature,
  hashOf,
  NO_HASH,
  REVOKE_AUTHOR,
  revocationDetailsSchema,
} from './entry.ts';

export type BadReason =
  /** Malformed or not in canonical format. */
  | 'form'
  /** A duplicate or out-of-order entry. */
  | 'order'
  /** Entries before it are missing. */
  | 'gap'
  /** The content or the previous-entry hash does not match. */
  | 'hash'
  | 'unknown-author'
  | 'revoked-author'
  | 'signature'
  /** The first entry does not enrol the trusted key. */
  | 'genesis'
  /** The last hash is not the expected one: the log is truncated or is a different log. */
  | 'head';

export type Verdict =
  | { ok: true; count: number; headHash: string }
  /** `count` valid entries precede the invalid one. `place` is 1-based. */
  | { ok: false; count: number; bad: { place: number; reason: BadReason; detail: string } };

export interface Trust {
  /** The hexadecimal public key of the first entry's author, or a later key of that author that has signed an entry. */
  rootKey: string;
  /** The expected hash of the newest entry. Without it, truncation cannot be detected. */
  headHash?: string;
}

/** Verifies an audit log entry by entry. Stops at the first invalid one, since later entries cannot be trusted. */
export class AuditVerifier {
  readonly #trust: Trust;
  readonly #keys = new Map<string, string>();
  readonly #revoked = new Set<string>();
  #count = 0;
  #rootAuthor: string | undefined;
  /** Whether the trusted key has signed an entry, which vouches for all earlier ones through the hash chain. */
  #isAnchored = false;
  #headHash = NO_HASH;
  #bad: { place: number; reason: BadReason; detail: string } | undefined;

  constructor(trust: Trust) {
    this.#trust = trust;
  }

  /** Returns whether the log is valid so far. */
  add(candidate: unknown): boolean {
    if (this.#bad !== undefined) return false;
    const parsed = entrySchema.safeParse(candidate);
    if (!parsed.success) return this.fail('form', z.prettifyError(parsed.error));
    // Use the raw input: schema parsing drops `__proto__` members, which would hide unsigned content.
    const entry = candidate as AuditEntry;
    const bad = this.#judge(entry);
    if (bad !== undefined) return this.fail(bad.reason, bad.detail);
    this.#count++;
    this.#headHash = entry.hash;
    this.#rootAuthor ??= entry.author;
    if (entry.author === this.#rootAuthor && this.#signerOf(entry) === this.#trust.rootKey) this.#isAnchored = true;
    this.#learn(entry);
    return true;
  }

  /** Checks one exported line, without its line ending. It must match the export format byte for byte. */
  addLine(line: string): boolean {
    if (this.#bad !== undefined) return false;
    try {
      const candidate = JSON.parse(line) as Json;
      if (canonicalJson(candidate) !== line) return this.fail('form', 'the line is not in canonical export format');
      return this.add(candidate);
    } catch (error) {
      return this.fail('form', messageOf(error));
    }
  }

  /** Marks the next entry as invalid. */
  fail(reason: BadReason, detail: string): false {
    this.#bad ??= { place: this.#count + 1, reason, detail };
    return false;
  }

  verdict(): Verdict {
    const { headHash } = this.#trust;
    if (this.#bad === undefined && this.#count === 0) this.fail('genesis', 'the audit log is empty');
    if (this.#bad === undefined && !this.#isAnchored) {
      return {
        ok: false,
        count: 0,
        bad: { place: 1, reason: 'signature', detail: `invalid signature for ${this.#rootAuthor}` },
      };
    }
    if (this.#bad === undefined && headHash !== undefined && headHash !== this.#headHash) {
      this.fail('head', `the head is ${this.#headHash}, expected ${headHash}`);
    }
    if (this.#bad !== undefined) return { ok: false, count: this.#count, bad: this.#bad };
    return { ok: true, count: this.#count, headHash: this.#headHash };
  }

  #judge(entry: AuditEntry): { reason: BadReason; detail: string } | undefined {
    const { sequence, author, previousHash, hash } = entry;
    const expected = this.#count + 1;
    if (sequence < expected) return { reason: 'order', detail: `sequence ${sequence}, expected ${expected}` };
    if (sequence > expected) return { reason: 'gap', detail: `sequence ${sequence}, expected ${expected}` };
    if (previousHash !== this.#headHash) return { reason: 'hash', detail: 'it does not chain to the previous entry' };
    if (hashOf(entry) !== hash) return { reason: 'hash', detail: 'the hash does not match the content' };
    if (this.#revoked.has(author)) return { reason: 'revoked-author', detail: `${author} had been revoked` };
    if ((expected === 1) !== (entry.act === GENESIS)) {
      return { reason: 'genesis', detail: `${GENESIS} must be the first entry and occur only once` };
    }
    const key = this.#signerOf(entry);
    if (key === undefined) return { reason: 'unknown-author', detail: `${author} was never enrolled` };
    if (!hasGoodSignature(entry, key)) return { reason: 'signature', detail: `invalid signature for ${author}` };
    return this.#judgeAuthors(entry);
  }

  #signerOf({ sequence, author, details }: AuditEntry): string | undefined {
    if (sequence > 1) return this.#keys.get(author);
    return authorDetailsSchema.safeParse(details).data?.publicKey ?? this.#trust.rootKey;
  }

  #judgeAuthors({ act, author, details }: AuditEntry): { reason: BadReason; detail: string } | undefined {
    if (act === GENESIS || act === ADD_AUTHOR) {
      const introduced = authorDetailsSchema.safeParse(details);
      if (!introduced.success) return { reason: 'form', detail: 'it enrolls an author without a name or key' };
      if (act === GENESIS && introduced.data.author !== author)
        return { reason: 'genesis', detail: 'it does not introduce its own author' };
    }
    if (act === REVOKE_AUTHOR && !revocationDetailsSchema.safeParse(details).success) {
      return { reason: 'form', detail: 'it revokes an author without a name' };
    }
    return undefined;
  }

  #learn({ act, details }: AuditEntry): void {
    if (act === GENESIS || act === ADD_AUTHOR) {
      const { author, publicKey } = authorDetailsSchema.parse(details);
      this.#keys.set(author, publicKey);
      this.#revoked.delete(author);
    } else if (act === REVOKE_AUTHOR) {
      this.#revoked.add(revocationDetailsSchema.parse(details).author);
    }
  }
}

export function auditLogError({ count, bad }: Extract<Verdict, { ok: false }>): LatticeError {
  return new LatticeError(
    'LEDGER_INVALID',
    `Entry ${bad.place} is invalid (${bad.reason}): ${bad.detail}; the ${count} before it are valid.`,
  );
}
