/** Prefix of all cross-site transaction records in a site's KV store. */
export const TRANSACTIONS_PREFIX = 'lattice/txn/';

/** KV key of the site's yes vote in a cross-site transaction. It holds the operations to apply on commit. */
export const preparedKey = (id: string): string => `${TRANSACTIONS_PREFIX}prepared/${id}`;
/** KV key of a prepared transaction's lock on `key`. Its value is the transaction's id. */
export const lockKey = (key: string): string => `${TRANSACTIONS_PREFIX}lock/${key}`;
/** KV key of a two-phase commit's decision, stored at the coordinator's site. */
export const decisionKey = (id: string): string => `${TRANSACTIONS_PREFIX}decision/${id}`;
/** KV key of a site's Paxos acceptor state: what it has promised and accepted. */
export const registerKey = (id: string): string => `${TRANSACTIONS_PREFIX}paxos/${id}`;
/** Marks the transaction as finished at this site and holds its outcome, so that a late duplicate prepare is rejected. */
export const doneKey = (id: string): string => `${TRANSACTIONS_PREFIX}done/${id}`;
