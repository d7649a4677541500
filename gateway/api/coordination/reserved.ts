import { LatticeError } from '../../../core/errors/index.ts';
import type { KeyRange, Transaction } from '../../cluster/coordination/index.ts';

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

function touchesReserved(range: KeyRange): boolean {
  if ('key' in range) return range.key.startsWith(RESERVED_PREFIX);
  if ('prefix' in range) return range.prefix.startsWith(RESERVED_PREFIX) || RESERVED_PREFIX.startsWith(range.prefix);
  return range.from < RESERVED_END && range.to > RESERVED_PREFIX;
}
