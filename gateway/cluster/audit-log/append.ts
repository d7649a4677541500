import type { z } from 'zod';
import { codeOf, LatticeError } from '../../../core/errors/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import type {
  Compare,
  Coordinator,
  Operation,
  OperationResult,
  Transaction,
  TransactionResult,
} from '../coordination/types.ts';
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
import {
  type Act,
  ADD_AUTHOR,
  type AuditEntry,
  authorDetailsSchema,
  GENESIS,
  NO_HASH,
  REVOKE_AUTHOR,
  signEntry,
} from './entry.ts';
import { authorKey, entryKey, HEAD_KEY, revokedKey } from './keys.ts';

export interface AuditLogOptions {
  /** The site's group, which holds the ledger. */
  group: Pick<Coordinator, 'transaction' | 'get'>;
  clock: Clock;
  author: AuditAuthor;
  /** Until appending is given up, in ms; also by how long others are first. Default 15,000. */
  appendTimeoutMs?: number;
}

/** What is to be changed together with the entry, when the comparisons hold. */
export interface Guarded {
  compare?: Compare[];
  operations?: Operation[];
}

/** The results are those of the operations; none when the answer was lost and the entry was found to stand all the same. */
export type Audited =
  | { succeeded: true; entry: AuditEntry; revision: number; results: OperationResult[] }
  /** A comparison did not hold: nothing was changed and nothing entered. */
  | { succeeded: false };

const APPEND_TIMEOUT_MS = 15_000;
const REQUEST_TIMEOUT_MS = 2_000;
/** How often it is looked whether a change over several sites holds the head no more. */
const HELD_RETRY_MS = 100;

/**
 * Enters an act in the ledger and carries its operations out, in one transaction of the group: neither is ever there without
 * the other. It is conditional on the head, so that two who append at once never fork the chain: the later tries again.
 *
 * Rejects with COORDINATION_REJECTED (the act is malformed, there is no ledger yet, or the author is not in it or was
 * revoked), COORDINATION_TIMEOUT (it may have been entered) and as the group does.
 */
export async function auditedTransaction(options: AuditLogOptions, act: Act, guarded: Guarded = {}): Promise<Audited> {
  return append(options, checkedAct(act), guarded);
}

/**
 * Begins the ledger of a site: the author's key becomes its root, the key that whoever verifies it has to trust. Where it has
 * been begun with this key, that first entry. Rejects with LEDGER_INVALID when it was begun with another.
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

/** Introduces an author, or gives one a new key. */
export async function addAuditAuthor(options: AuditLogOptions, author: string, publicKey: string): Promise<Audited> {
  const details = authorDetails(author, publicKey);
  const put: Operation = { op: 'put', key: authorKey(author), value: publicKey };
  return append(options, { act: ADD_AUTHOR, details }, { compare: [notRevoked(publicKey)], operations: [put] });
}

/**
 * From here on entries by the author are refused, and bad where they turn up; those before stay good. That key is never taken again, and
 * with another one the author may be introduced anew. Does not succeed for somebody who is no author, and rejects with
 * COORDINATION_REJECTED for the ledger's root.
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
        // Somebody may have the key under two names, and have lost it under the other.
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
    // A request whose answer was lost may have been carried out: then it is our entry that stands there.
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

/** Asks again while answers are lost, which is safe: the head that it depends on is there once. */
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
