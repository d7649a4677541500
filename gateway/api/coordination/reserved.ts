import type { Identity } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { AUDIT_LOG_PREFIX } from '../../cluster/audit-log/index.ts';
import type { KeyRange, KeyValue, Transaction } from '../../cluster/coordination/index.ts';

/** Internal keys: the audit log, disks, jobs, desired configuration and transactions. */
const RESERVED_PREFIX = 'lattice/';
/** The exclusive end of the RESERVED_PREFIX key range: '0' follows '/' in ASCII. */
const RESERVED_END = 'lattice0';

/** Throws KEY_RESERVED if a transaction could change an internal key. */
export function checkNotReserved({ success, failure }: Transaction): void {
  for (const operation of [...success, ...failure]) {
    if (operation.op === 'get') continue;
    const range = operation.op === 'put' ? { key: operation.key } : operation.range;
    if (!touchesReserved(range)) continue;
    throw new LatticeError('KEY_RESERVED', `Keys with the prefix ${RESERVED_PREFIX} are reserved.`);
  }
}

/**
 * Returns what the caller may see of an entry. Readers and staff get no values of internal keys but the audit log's, since each feature's
 * own routes decide what they may see of its records. The key stays, so that paging works.
 */
export function visibleTo(identity: Identity | undefined): (entry: KeyValue) => KeyValue {
  const isLimited = identity?.role === 'reader' || identity?.role === 'staff';
  const isInternal = (key: string): boolean => key.startsWith(RESERVED_PREFIX) && !key.startsWith(AUDIT_LOG_PREFIX);
  return (entry) => (isLimited && isInternal(entry.key) ? { ...entry, value: '' } : entry);
}

function touchesReserved(range: KeyRange): boolean {
  if ('key' in range) return range.key.startsWith(RESERVED_PREFIX);
  if ('prefix' in range) return range.prefix.startsWith(RESERVED_PREFIX) || RESERVED_PREFIX.startsWith(range.prefix);
  return range.from < RESERVED_END && range.to > RESERVED_PREFIX;
}
