import type { z } from 'zod';
import {
  type Act,
  ADD_AUTHOR,
  type AuditEntry,
  authorDetailsSchema,
  GENESIS,
  NO_HASH,
  REVOKE_AUTHOR,
  signEntry,
} from '../../../core/auth/audit/entry.ts';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { Coordinator } from '../../../core/coordination/types.ts';
import type {
  Compare,
  Operation,
  OperationResult,
  Transaction,
  TransactionResult,
} from '../../../core/protocol/kv-store.ts';
import { lockKey, unlocked } from '../transactions/index.ts';
import {
  type AuditAuthor,
  authorComparison,
  chainPuts,
  checkedAct,
  entryIn,
  foundAt,
  headComparison,
  nextEntry,
  notRevoked,
  revocation,
} from './chain.ts';
import { authorKey, entryKey, HEAD_KEY, revokedKey } from './keys.ts';

export interface AuditLogOptions {
  /** The site's replicated KV store, which holds the audit log. */
  group: Pick<Coordinator, 'transaction' | 'get'>;
  clock: Clock;
  author: AuditAuthor;
  /** Time limit for an append, including retries after conflicts. Default: 15,000. */
  appendTimeoutMs?: number;
}

/** Operations to commit atomically with the entry, if the comparisons hold. */
export interface Guarded {
  compare?: Compare[];
  operations?: Operation[];
}

/** `results` are the operations' results. They are empty if the response was lost and the entry was later found committed. */
export type Audited =
  | { succeeded: true; entry: AuditEntry; revision: number; results: OperationResult[] }
  /** A comparison failed: nothing was changed or logged. */
  | { succeeded: false };

const APPEND_TIMEOUT_MS = 15_000;
const REQUEST_TIMEOUT_MS = 2_000;
/** Retry interval while a cross-site transaction has locked the audit log's head key. */
const HELD_RETRY_MS = 100;

/**
 * Appends an audit event and applies its operations in one atomic transaction. The transaction is conditional on the head, so
 * concurrent appends cannot fork the chain: the loser retries.
 *
 * Rejects with COORDINATION_REJECTED (malformed event, uninitialised log, or unknown or revoked author), COORDINATION_TIMEOUT
 * (the entry may have been written) or the coordinator's errors.
 */
export async function auditedTransaction(options: AuditLogOptions, act: Act, guarded: Guarded = {}): Promise<Audited> {
  return append(options, checkedAct(act), guarded);
}

/**
 * Initialises a site's audit log with the author's key as its root of trust. Returns the existing first entry if the log already
 * has this root, and rejects with LEDGER_INVALID if it has another.
 */
export async function beginAuditLog(options: AuditLogOptions): Promise<AuditEntry> {
  const { group, author, clock } = options;
  const { name, key } = author;
  const details = authorDetails(name, key.publicKey);
  const entry = signEntry(
    { sequence: 1, atMs: Math.round(clock.wallMs()), author: name, act: GENESIS, details, previousHash: NO_HASH },
    key,
  );
  const { succeeded, results } = await group.transaction({
    compare: [{ key: HEAD_KEY, target: 'version', op: '=', value: 0 }],
    success: [...chainPuts(entry), { op: 'put', key: authorKey(name), value: key.publicKey }],
    failure: [{ op: 'get', range: { key: entryKey(1) } }],
  });
  if (succeeded) return entry;
  const first = entryIn(foundAt(results, 0));
  const root = authorDetailsSchema.safeParse(first?.details);
  if (first !== undefined && root.data?.publicKey === key.publicKey) return first;
  throw new LatticeError('LEDGER_INVALID', 'The audit log of this site was initialized with a different root key.');
}

/** Enrols an author, or replaces an author's key. */
export async function addAuditAuthor(options: AuditLogOptions, author: string, publicKey: string): Promise<Audited> {
  const details = authorDetails(author, publicKey);
  const put: Operation = { op: 'put', key: authorKey(author), value: publicKey };
  return append(options, { act: ADD_AUTHOR, details }, { compare: [notRevoked(publicKey)], operations: [put] });
}

/**
 * Revokes an author: later entries are rejected and fail verification, while earlier ones stay valid. The key is never accepted
 * again, but the author can be re-enrolled with another. Returns `succeeded: false` for an unknown author, and rejects with
 * COORDINATION_REJECTED for the root.
 */
export async function revokeAuditAuthor(options: AuditLogOptions, author: string): Promise<Audited> {
  const key = authorKey(author);
  const known = await options.group.get(key);
  if (known === undefined) return { succeeded: false };
  const publicKey = known.value;
  const first = entryIn(await options.group.get(entryKey(1)));
  if (first?.details['publicKey'] === publicKey || first?.author === author) {
    const reason = `${author} is the audit log root, which is required to enroll authors.`;
    throw new LatticeError('COORDINATION_REJECTED', reason);
  }
  const guarded: Guarded = {
    compare: [{ key, target: 'value', op: '=', value: publicKey }],
    operations: revocation(author, publicKey),
  };
  return append(options, { act: REVOKE_AUTHOR, details: { author, publicKey } }, guarded);
}

async function append(options: AuditLogOptions, act: Act, guarded: Guarded): Promise<Audited> {
  const { group, clock, author, appendTimeoutMs = APPEND_TIMEOUT_MS } = options;
  const { compare = [], operations = [] } = guarded;
  const deadlineMs = clock.monotonicMs() + appendTimeoutMs;
  const enrolAndRetry = async (): Promise<Audited> => {
    await author.enrol?.();
    return append({ ...options, author: { ...author, enrol: undefined } }, act, guarded);
  };
  let head = await group.get(HEAD_KEY, { timeoutMs: appendTimeoutMs });
  if (head === undefined && author.enrol) return enrolAndRetry();
  for (;;) {
    const entry = nextEntry(head, act, author, clock);
    const transaction: Transaction = {
      compare: [
        headComparison(head),
        authorComparison(author),
        // Check the key as well as the name: the same key may be enrolled under two names and revoked under the other.
        notRevoked(author.key.publicKey),
        ...unlocked([HEAD_KEY]),
        ...compare,
      ],
      success: [...chainPuts(entry), ...operations],
      failure: [
        HEAD_KEY,
        authorKey(author.name),
        entryKey(entry.sequence),
        lockKey(HEAD_KEY),
        revokedKey(author.key.publicKey),
      ].map((key): Operation => ({ op: 'get', range: { key } })),
    };
    const { result, mayBeDone } = await untilAnswered(group, transaction, clock, deadlineMs);
    const { succeeded, results, revision } = result;
    const ownResults = results.slice(chainPuts(entry).length);
    if (succeeded) return { succeeded, entry, revision, results: ownResults };
    // A request whose response was lost may have committed, in which case the stored entry is ours.
    const standing = foundAt(results, 2);
    if (mayBeDone && entryIn(standing)?.hash === entry.hash) {
      return { succeeded: true, entry, revision: standing!.modRevision, results: [] };
    }
    if (foundAt(results, 1)?.value !== author.key.publicKey || foundAt(results, 4) !== undefined) {
      if (author.enrol) return enrolAndRetry();
      throw new LatticeError('COORDINATION_REJECTED', `${author.name} is not an audit log author with that key.`);
    }
    const headNow = foundAt(results, 0);
    const isHeld = foundAt(results, 3) !== undefined;
    if (headNow?.modRevision === head?.modRevision && !isHeld) return { succeeded: false };
    if (clock.monotonicMs() >= deadlineMs) {
      throw new LatticeError('COORDINATION_TIMEOUT', 'Too many concurrent appends; no entry was written.');
    }
    if (isHeld) await delay(clock, HELD_RETRY_MS);
    head = headNow;
  }
}

/**
 * Retries when a response is lost. The transaction requires the audit log's newest entry to be unchanged, so it commits at most
 * once.
 */
async function untilAnswered(
  group: AuditLogOptions['group'],
  transaction: Transaction,
  clock: Clock,
  deadlineMs: number,
): Promise<{ result: TransactionResult; mayBeDone: boolean }> {
  let mayBeDone = false;
  for (;;) {
    const leftMs = deadlineMs - clock.monotonicMs();
    try {
      const result = await group.transaction(transaction, {
        timeoutMs: Math.max(1, Math.min(REQUEST_TIMEOUT_MS, leftMs)),
      });
      return { result, mayBeDone };
    } catch (cause) {
      const isLost = codeOf(cause) === 'COORDINATION_TIMEOUT';
      if (isLost && leftMs > REQUEST_TIMEOUT_MS) {
        mayBeDone = true;
        continue;
      }
      if (!mayBeDone) throw cause;
      throw new LatticeError('COORDINATION_TIMEOUT', 'The entry may have been written.', { cause });
    }
  }
}

function authorDetails(author: string, publicKey: string): z.infer<typeof authorDetailsSchema> {
  const parsed = authorDetailsSchema.safeParse({ author, publicKey });
  if (parsed.success) return parsed.data;
  throw new LatticeError(
    'COORDINATION_REJECTED',
    'An author requires a name of up to 200 characters and a key of 64 hex digits.',
  );
}
