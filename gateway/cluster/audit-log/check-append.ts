import { canonicalJson, type Json } from '../../../core/auth/audit/canonical-json.ts';
import {
  ADD_AUTHOR,
  type AuditEntry,
  authorDetailsSchema,
  entrySchema,
  GENESIS,
  hasGoodSignature,
  hashOf,
  REVOKE_AUTHOR,
} from '../../../core/auth/audit/entry.ts';
import { assertNesting, LatticeError, NESTING_MAX } from '../../../core/base/errors/index.ts';
import type { Compare, Operation, Transaction } from '../../../core/protocol/kv-store.ts';
import { unlocked } from '../transactions/index.ts';
import { notRevoked, revocation } from './chain.ts';
import { authorKey, entryKey, HEAD_KEY } from './keys.ts';

/**
 * Validates a client's transaction as a plain audit log append: exactly one entry, signed by an enrolled author, following the
 * current head. Returns it with comparisons that enforce the author and head conditions at commit. Throws COORDINATION_REJECTED.
 */
export function checkedAppend({ compare, success, failure }: Transaction): Transaction {
  const entry = entryOf(success[0]);
  const { sequence, hash, previousHash, author, act, details } = entry;
  const isFirst = sequence === 1;
  check(isFirst === (act === GENESIS), `${GENESIS} must be the first entry and occur only once`);
  check(hashOf(entry) === hash, 'the hash does not match the content');
  const publicKey = isFirst ? authorDetailsSchema.safeParse(details).data?.publicKey : keyIn(compare, author);
  check(publicKey !== undefined && hasGoodSignature(entry, publicKey), `invalid signature for ${author}`);
  const head = (of: { sequence: number; hash: string }) => JSON.stringify({ sequence: of.sequence, hash: of.hash });
  const expected: Operation[] = [
    // Require puts without a lease, since a leased entry would be deleted when the lease expires.
    { op: 'put', key: entryKey(sequence), value: canonicalJson(entry) },
    { op: 'put', key: HEAD_KEY, value: head({ sequence, hash }) },
    ...authorChange(entry),
  ];
  check(isSame(success, expected), 'it has unexpected operations');
  check(
    failure.every(({ op }) => op === 'get'),
    'its failure branch is not read-only',
  );
  const follows: Compare = isFirst
    ? { key: HEAD_KEY, target: 'version', op: '=', value: 0 }
    : { key: HEAD_KEY, target: 'value', op: '=', value: head({ sequence: sequence - 1, hash: previousHash }) };
  const introduced = act === ADD_AUTHOR ? authorDetailsSchema.safeParse(details).data : undefined;
  const allowed = [publicKey, ...(introduced === undefined ? [] : [introduced.publicKey])].map(notRevoked);
  return { compare: [...compare, follows, ...allowed, ...unlocked([HEAD_KEY])], success, failure };
}

function entryOf(operation: Operation | undefined): AuditEntry {
  if (operation?.op === 'put') {
    try {
      const json = JSON.parse(operation.value) as Json;
      // Allow twice the nesting limit, because an entry may wrap a request that is itself nested up to the limit.
      assertNesting(json, 'NESTING_TOO_DEEP', 'The entry', 2 * NESTING_MAX);
      const entry = entrySchema.parse(json);
      // Require the parsed entry to equal the raw text: parsing drops `__proto__` members, which the hash would then not cover.
      if (operation.key === entryKey(entry.sequence) && canonicalJson(entry) === operation.value) return entry;
    } catch (cause) {
      throw new LatticeError('COORDINATION_REJECTED', 'Invalid audit log entry.', { cause });
    }
  }
  throw new LatticeError('COORDINATION_REJECTED', 'Invalid audit log entry.');
}

/** The public key that the transaction's comparisons require the author to have. */
function keyIn(compare: readonly Compare[], author: string): string | undefined {
  const own = compare.find(({ key, target, op }) => key === authorKey(author) && target === 'value' && op === '=');
  return own?.value as string | undefined;
}

function authorChange({ act, details }: AuditEntry): Operation[] {
  if (act === GENESIS || act === ADD_AUTHOR) {
    const { data } = authorDetailsSchema.safeParse(details);
    check(data !== undefined, 'it enrolls an author without a name or key');
    return [{ op: 'put', key: authorKey(data.author), value: data.publicKey }];
  }
  if (act !== REVOKE_AUTHOR) return [];
  const { data } = authorDetailsSchema.safeParse(details);
  check(data !== undefined, 'it revokes an author without name or key');
  return revocation(data.author, data.publicKey);
}

function isSame(a: readonly Operation[], b: readonly Operation[]): boolean {
  return canonicalJson(a as unknown as Json) === canonicalJson(b as unknown as Json);
}

function check(holds: boolean, otherwise: string): asserts holds {
  if (!holds) throw new LatticeError('COORDINATION_REJECTED', `Invalid audit log append: ${otherwise}.`);
}
