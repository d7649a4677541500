/**
 * Limits of the KV store. They are enforced while commands are applied, so they must be equal on all members and are not
 * configurable.
 */
export interface StateLimits {
  keyBytesMax: number;
  valueBytesMax: number;
  keysMax: number;
  /** Size of keys, history and bookkeeping. Beyond it puts are rejected, while deletes and compaction still work. */
  storeBytesMax: number;
  leasesMax: number;
  /** Maximum comparisons, and operations per branch, in a transaction. Like etcd's --max-txn-ops. */
  operationsMax: number;
  /** Clients tracked for deduplication; the least recently active is evicted. */
  clientsMax: number;
  /** Deduplication window: sequence numbers counted back from a client's highest. */
  requestsPerClientMax: number;
  /** Total size of results cached for retries. Beyond it the oldest result is dropped, but its request is still deduplicated. */
  answerBytesMax: number;
}

export const STATE_LIMITS: StateLimits = {
  keyBytesMax: 1_024,
  valueBytesMax: 262_144,
  keysMax: 1_000_000,
  storeBytesMax: 536_870_912,
  leasesMax: 100_000,
  operationsMax: 128,
  clientsMax: 10_000,
  requestsPerClientMax: 64,
  answerBytesMax: 8_388_608,
};
