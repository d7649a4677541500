// This constant has its own file, so that the CLI can load it without zod.
/** The highest shard weight. A gateway with weight 0 gets no shards while others are available. */
export const SHARD_WEIGHT_MAX = 100;
