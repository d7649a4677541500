/** Which gateways do not seem to be there. Whoever knows only suspects: the leader decides what follows from it. */
export interface Suspicions {
  /** Names of gateways that are believed dead; those that left of their own will are among them. */
  dead(): ReadonlySet<string>;
  /** Told after each change of what dead() says. Returns how to stop listening. */
  onChange(listener: () => void): () => void;
}
