import { LatticeError } from '../../../core/base/errors/index.ts';
import type { CallOptions } from '../../../core/coordination/types.ts';
import type { Compare, KeyValue } from '../../../core/protocol/kv-store.ts';
import { isAbsent, lockKey } from './core/index.ts';
import type { SiteGroup } from './run.ts';

/*
 * Helpers for code that shares keys with cross-site transactions. Such a key is locked, and keeps its old value, from prepare
 * until the decision is applied. Other writers must add unlocked(keys) to their comparisons, or a write between prepare and
 * commit may be overwritten. A plain read returns the site's last committed value; readCommitted rejects while the key is locked.
 */

/** Comparisons that succeed only if none of the keys is locked. */
export function unlocked(keys: string[]): Compare[] {
  return keys.map((key) => isAbsent(lockKey(key)));
}

/**
 * Reads keys of one site at one revision, in the given order, with undefined for a missing key. Rejects with TRANSACTION_IN_DOUBT
 * if a prepared transaction has locked any of them.
 */
export async function readCommitted(
  group: SiteGroup,
  keys: string[],
  options?: CallOptions,
): Promise<(KeyValue | undefined)[]> {
  const { succeeded, results } = await group.transaction(
    { compare: unlocked(keys), success: keys.map((key) => ({ op: 'get', range: { key } })), failure: [] },
    options,
  );
  if (!succeeded) throw new LatticeError('TRANSACTION_IN_DOUBT', `A transaction on ${keys.join(', ')} is pending.`);
  return results.map((result) => (result.op === 'get' ? result.keyValues[0] : undefined));
}
