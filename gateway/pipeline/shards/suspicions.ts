/** The failure detector's view of which gateways are down. The leader uses it to reassign shards. */
export interface Suspicions {
  /** Includes gateways that left gracefully. */
  dead(): ReadonlySet<string>;
  /** Returns an unsubscribe function. */
  onChange(listener: () => void): () => void;
}
