/**
 * What gateways tell each other of how far they are with a shard. Each has one watermark per shard, and the newest replaces
 * the one before. They only save work: one that is lost or late costs a stand-by room, and a reading written twice.
 */
export interface Watermarks {
  /** This gateway's own. */
  publish(shard: number, watermark: Uint8Array): void;
  /** The newest of each other gateway, by its name. */
  of(shard: number): ReadonlyMap<string, Uint8Array>;
  /** Told of each that another gateway has published. Returns how to stop listening. */
  onChange(listener: (shard: number, gateway: string) => void): () => void;
}
