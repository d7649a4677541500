import { LatticeError } from '../../../core/errors/index.ts';
import type { KeyRange, Operation, Transaction } from '../../cluster/coordination/types.ts';
import {
  lockKey,
  type Prepared,
  preparedKey,
  preparedSchema,
  TRANSACTIONS_PREFIX,
} from '../../cluster/transactions/index.ts';
import { ADDRESSES_PREFIX, DESIRED_PREFIX, NOTES_PREFIX, RELEASES_PREFIX } from '../desired-config/index.ts';

/** What a change over several sites may change here. */
const CHANGED = [DESIRED_PREFIX, NOTES_PREFIX, RELEASES_PREFIX];
/** The keys that another site may change here, and those that it may read; all others are this site's own. */
const WRITABLE = [TRANSACTIONS_PREFIX, ...CHANGED];
const READABLE = [...WRITABLE, ADDRESSES_PREFIX];
const LOCKS = lockKey('');

/** Throws COORDINATION_REJECTED when another site has no business with the range. */
export function checkRange(range: KeyRange, prefixes: readonly string[] = READABLE): void {
  const ends = 'key' in range ? [range.key] : 'prefix' in range ? [range.prefix] : [range.from, range.to];
  // Whatever lies between two keys that begin with a prefix begins with it too.
  if (!prefixes.some((prefix) => ends.every((end) => end.startsWith(prefix)))) refuse(ends.join(' to '));
  // Whoever holds a lock keeps this site from writing there.
  for (const end of ends) if (end.startsWith(LOCKS)) checkChanged(end.slice(LOCKS.length));
}

/**
 * Throws COORDINATION_REJECTED when the transaction looks at or changes what is not for other sites. What a prepared record
 * is to change is looked at too: this site's own recovery carries it out, unasked.
 */
export function checkTransaction({ compare, success, failure }: Transaction): void {
  for (const { key } of compare) checkRange({ key });
  for (const operation of [...success, ...failure]) {
    if (operation.op === 'put') checkRange({ key: operation.key }, WRITABLE);
    else if (operation.op === 'get') checkRange(operation.range);
    // Of transactions one by one, or it would take those of other sites along, with their locks.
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
