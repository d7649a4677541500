import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { CallOptions, Coordinator } from '../../../../core/coordination/types.ts';
import type { FencingToken } from '../../../../core/protocol/index.ts';
import type { Compare, Operation, TransactionResult } from '../../../../core/protocol/kv-store.ts';

/*
 * Fencing for data in the KV store itself. A key holds each scope's highest fencing token. A new leader writes its token there,
 * and every fenced write compares it in the same transaction, so a stale holder cannot slip in between check and write.
 */

type Group = Pick<Coordinator, 'transaction'>;

/** Values are compared as text, so tokens are zero-padded to a fixed width. */
const DIGITS = String(Number.MAX_SAFE_INTEGER).length;

const textOf = (token: number): string => String(token).padStart(DIGITS, '0');

function fenceKey(scope: string): string {
  return `lattice/fences/${encodeURIComponent(scope)}`;
}

/** The comparison for a fenced write: it holds while this token is the highest claimed. */
export function isHolder({ scope, token }: FencingToken): Compare {
  return { key: fenceKey(scope), target: 'value', op: '=', value: textOf(token) };
}

/** Makes this the current token. Idempotent. Rejects with FENCED if a greater one was claimed. */
export async function claimFence(group: Group, fence: FencingToken, options: CallOptions = {}): Promise<void> {
  const key = fenceKey(fence.scope);
  const put: Operation = { op: 'put', key, value: textOf(fence.token) };
  const get: Operation = { op: 'get', range: { key } };
  const claimIf = (compare: Compare): Promise<TransactionResult> =>
    group.transaction({ compare: [compare], success: [put], failure: [get] }, options);
  for (;;) {
    const raised = await claimIf({ key, target: 'value', op: '<', value: textOf(fence.token + 1) });
    if (raised.succeeded) return;
    const [found] = raised.results;
    if (found?.op === 'get' && found.keyValues[0] !== undefined) throw fenced(fence);
    const first = await claimIf({ key, target: 'version', op: '=', value: 0 });
    if (first.succeeded) return;
  }
}

/** Applies the operations under a claimed token. Rejects with FENCED, changing nothing, if the token is stale. */
export async function fencedTransaction(
  group: Group,
  fence: FencingToken,
  operations: Operation[],
  options: CallOptions = {},
): Promise<TransactionResult> {
  const result = await group.transaction({ compare: [isHolder(fence)], success: operations, failure: [] }, options);
  if (!result.succeeded) throw fenced(fence);
  return result;
}

function fenced({ scope, token }: FencingToken): LatticeError {
  return new LatticeError('FENCED', `Fencing token ${token} of ${scope} is not current.`);
}
