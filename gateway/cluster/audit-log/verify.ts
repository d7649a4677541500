import { z } from 'zod';
import { LatticeError, messageOf } from '../../../core/errors/index.ts';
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
  /** No entry of a ledger, or not written as one. */
  | 'form'
  /** An entry that comes again, or too early. */
  | 'order'
  /** Entries before it are missing. */
  | 'gap'
  /** Its content, or what it says of the entry before, is not what was hashed. */
  | 'hash'
  | 'unknown-author'
  | 'revoked-author'
  | 'signature'
  /** The first entry does not introduce the key that is trusted. */
  | 'genesis'
  /** Entries at the end are missing, or it is another ledger: the last hash is not the one that was given. */
  | 'head';

export type Verdict =
  | { ok: true; count: number; headHash: string }
  /** `count` good entries stand before the bad one, whose place that is: 1 is the first. */
  | { ok: false; count: number; bad: { place: number; reason: BadReason; detail: string } };

export interface Trust {
  /** The public key of the author of the first entry, in hexadecimal; or a later key of that author, which has signed an entry. */
  rootKey: string;
  /** The hash of the newest entry, when it is known from elsewhere; without it a ledger that was cut short looks whole. */
  headHash?: string;
}

/** Checks a ledger entry by entry. Stops at the first bad one, since nothing can be said of those that follow. */
export class AuditVerifier {
  readonly #trust: Trust;
  readonly #keys = new Map<string, string>();
  readonly #revoked = new Set<string>();
  #count = 0;
  #rootAuthor: string | undefined;
  /** Whether the trusted key has signed an entry, and with its hash all those before. */
  #isAnchored = false;
  #headHash = NO_HASH;
  #bad: { place: number; reason: BadReason; detail: string } | undefined;

  constructor(trust: Trust) {
    this.#trust = trust;
  }

  /** Whether the ledger is good so far. */
  add(candidate: unknown): boolean {
    if (this.#bad !== undefined) return false;
    const parsed = entrySchema.safeParse(candidate);
    if (!parsed.success) return this.fail('form', z.prettifyError(parsed.error));
    // As it came: what was parsed lacks members by the name of __proto__, which were never signed.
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

  /** One line of an exported ledger, without its end. It must be written as the export writes it, to the byte. */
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

  /** Notes what comes next as bad; false. */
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

export function verifyAuditLog(entries: Iterable<unknown>, trust: Trust): Verdict {
  const verifier = new AuditVerifier(trust);
  for (const entry of entries) if (!verifier.add(entry)) break;
  return verifier.verdict();
}

/** The error of a bad verdict, LEDGER_INVALID, which names the first bad entry. */
export function auditLogError({ count, bad }: Extract<Verdict, { ok: false }>): LatticeError {
  return new LatticeError(
    'LEDGER_INVALID',
    `Entry ${bad.place} is invalid (${bad.reason}): ${bad.detail}; the ${count} before it are valid.`,
  );
}
