import { AsyncLocalStorage } from 'node:async_hooks';

/** The request header with the sequence number of the audit entry that the caller has written for the request. */
export const ENTRY_HEADER = 'lattice-entry';

/** That number, while a command carries out the operation that it has audited. */
export const auditEntry = new AsyncLocalStorage<number>();

export function entryHeaders(): Record<string, string> {
  const sequence = auditEntry.getStore();
  return sequence ? { [ENTRY_HEADER]: String(sequence) } : {};
}
