// A separate file, so that the CLI can load it without zod.
/** Weights range from 0, which gets no shards while other gateways are available, to this. */
export const SHARD_WEIGHT_MAX = 100;
