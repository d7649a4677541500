/** The failure detector's view. The leader decides what follows from it. */
export interface Suspicions {
  /** Includes gateways that left gracefully. */
  dead(): ReadonlySet<string>;
  /** Returns an unsubscribe function. */
  onChange(listener: () => void): () => void;
}
