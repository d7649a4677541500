/** Prefix of all audit log keys in the site's KV store. */
export const AUDIT_LOG_PREFIX = 'lattice/ledger/';
/** Sequence and hash of the newest entry; every append is conditional on it. */
export const HEAD_KEY = `${AUDIT_LOG_PREFIX}head`;
export const ENTRIES_PREFIX = `${AUDIT_LOG_PREFIX}entries/`;
export const LOSSES_PREFIX = `${AUDIT_LOG_PREFIX}losses/`;

/** Zero-padded, so that keys sort in entry order. */
export const entryKey = (sequence: number): string => `${ENTRIES_PREFIX}${String(sequence).padStart(16, '0')}`;
/** Holds the public key of a currently enrolled author. */
export const authorKey = (author: string): string => `${AUDIT_LOG_PREFIX}authors/${author}`;
/** Exists if the public key is permanently revoked. */
export const revokedKey = (publicKey: string): string => `${AUDIT_LOG_PREFIX}revoked/${publicKey}`;
/** KV key that holds the new root public key once that key has signed an entry after a site key rotation. */
export const CONFIRMED_ROOT_KEY = `${AUDIT_LOG_PREFIX}confirmed-root`;
