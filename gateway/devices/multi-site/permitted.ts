import { LatticeError } from '../../../core/base/errors/index.ts';
import type { KeyRange, Operation, Transaction } from '../../../core/protocol/kv-store.ts';
import {
  lockKey,
  type Prepared,
  preparedKey,
  preparedSchema,
  TRANSACTIONS_PREFIX,
} from '../../cluster/transactions/index.ts';
import { ADDRESSES_PREFIX, DESIRED_PREFIX, NOTES_PREFIX, RELEASES_PREFIX } from '../desired-config/index.ts';

/** The prefixes that a multi-site change may modify. */
const CHANGED = [DESIRED_PREFIX, NOTES_PREFIX, RELEASES_PREFIX];
/** The prefixes that another site may write and read. All other keys are private. */
const WRITABLE = [TRANSACTIONS_PREFIX, ...CHANGED];
const READABLE = [...WRITABLE, ADDRESSES_PREFIX];
const LOCKS = lockKey('');

/** Throws COORDINATION_REJECTED if another site may not access the range. */
export function checkRange(range: KeyRange, prefixes: readonly string[] = READABLE): void {
  const ends = 'key' in range ? [range.key] : 'prefix' in range ? [range.prefix] : [range.from, range.to];
  // Checks only the range's ends, since every key between two keys with a common prefix has that prefix too.
  if (!prefixes.some((prefix) => ends.every((end) => end.startsWith(prefix)))) refuse(ends.join(' to '));
  // For a lock's key, also checks the key that it locks, since a lock blocks local writes.
  for (const end of ends) if (end.startsWith(LOCKS)) checkChanged(end.slice(LOCKS.length));
}

/**
 * Throws COORDINATION_REJECTED if the transaction touches a key that other sites may not access. Also checks the writes inside
 * two-phase commit prepare records, since local recovery applies them.
 */
export function checkTransaction({ compare, success, failure }: Transaction): void {
  for (const { key } of compare) checkRange({ key });
  for (const operation of [...success, ...failure]) {
    if (operation.op === 'put') checkRange({ key: operation.key }, WRITABLE);
    else if (operation.op === 'get') checkRange(operation.range);
    // Transaction records may be deleted only by key; a range could remove other sites' records and locks.
    else checkRange(operation.range, 'key' in operation.range ? WRITABLE : CHANGED);
    checkPrepared(operation);
  }
}

function checkPrepared(operation: Operation): void {
  if (operation.op !== 'put' || !operation.key.startsWith(preparedKey(''))) return;
  const { operations, lockedKeys } = prepared(operation.key, operation.value);
  for (const key of [...operations.map((one) => one.key), ...lockedKeys]) checkChanged(key);
}

function checkChanged(key: string): void {
  if (!CHANGED.some((prefix) => key.startsWith(prefix))) refuse(key);
}

function prepared(key: string, value: string): Prepared {
  try {
    return preparedSchema.parse(JSON.parse(value));
  } catch (cause) {
    throw new LatticeError('COORDINATION_REJECTED', `The value for ${key} is not a valid transaction record.`, {
      cause,
    });
  }
}

function refuse(key: string): never {
  throw new LatticeError('COORDINATION_REJECTED', `${key} is not accessible to other sites.`);
}
