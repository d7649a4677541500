/** Prefix of all cross-site transaction records in a site's KV store. */
export const TRANSACTIONS_PREFIX = 'lattice/txn/';

/** The site's yes vote, with the operations to apply on commit. */
export const preparedKey = (id: string): string => `${TRANSACTIONS_PREFIX}prepared/${id}`;
/** The lock of a prepared transaction on a key; the value is the transaction's id. */
export const lockKey = (key: string): string => `${TRANSACTIONS_PREFIX}lock/${key}`;
/** The decision of a two-phase commit, stored at the coordinator's site. */
export const decisionKey = (id: string): string => `${TRANSACTIONS_PREFIX}decision/${id}`;
/** A site's state as a Paxos acceptor: what it has promised and accepted. */
export const registerKey = (id: string): string => `${TRANSACTIONS_PREFIX}paxos/${id}`;
/** Marks the transaction as finished at this site and holds its outcome, so that a late duplicate prepare is rejected. */
export const doneKey = (id: string): string => `${TRANSACTIONS_PREFIX}done/${id}`;
