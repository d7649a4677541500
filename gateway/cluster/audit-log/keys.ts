/** Everything of the ledger lies under this prefix in the site's group. */
export const AUDIT_LOG_PREFIX = 'lattice/ledger/';
/** Sequence and hash of the newest entry; every append is conditional on it. */
export const HEAD_KEY = `${AUDIT_LOG_PREFIX}head`;
export const ENTRIES_PREFIX = `${AUDIT_LOG_PREFIX}entries/`;

/** Padded, so that the order of the keys is the order of the entries. */
export const entryKey = (sequence: number): string => `${ENTRIES_PREFIX}${String(sequence).padStart(16, '0')}`;
/** The public key of an author who may append now. */
export const authorKey = (author: string): string => `${AUDIT_LOG_PREFIX}authors/${author}`;
/** There when nobody may ever append with that public key again. */
export const revokedKey = (publicKey: string): string => `${AUDIT_LOG_PREFIX}revoked/${publicKey}`;
/** The root key that has signed an entry since it replaced another. */
export const CONFIRMED_ROOT_KEY = `${AUDIT_LOG_PREFIX}confirmed-root`;
