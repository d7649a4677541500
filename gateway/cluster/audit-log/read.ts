import type { AuditEntry } from '../../../core/auth/audit/entry.ts';
import type { Coordinator } from '../../../core/coordination/types.ts';
import { entryIn } from './chain.ts';
import { ENTRIES_PREFIX, entryKey } from './keys.ts';

/** Entries per read. Even at the maximum entry size, a page fits a 4 MiB gRPC message. */
const PAGE_ENTRIES = 50;
/** Exclusive end of the entry key range: '0' follows '/'. */
const ENTRIES_END = `${ENTRIES_PREFIX.slice(0, -1)}0`;

/** Yields the stored entries in order, as export lines without line endings. */
export async function* auditLogLines(group: Pick<Coordinator, 'range'>, fromSequence = 1): AsyncIterable<string> {
  let from = entryKey(fromSequence);
  for (;;) {
    const { keyValues, hasMore } = await group.range({ from, to: ENTRIES_END }, { limit: PAGE_ENTRIES });
    for (const { value } of keyValues) yield value;
    const last = keyValues.at(-1);
    if (!hasMore || last === undefined) return;
    from = `${last.key}\0`;
  }
}

/** Undefined if there is no such entry. Throws LEDGER_INVALID if it is corrupt. */
export async function entryAt(group: Pick<Coordinator, 'get'>, sequence: number): Promise<AuditEntry | undefined> {
  return Number.isSafeInteger(sequence) && sequence > 0 ? entryIn(await group.get(entryKey(sequence))) : undefined;
}
