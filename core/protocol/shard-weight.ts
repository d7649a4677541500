// In a file of its own so that the command line can load it without zod.
/** Weights that an operator may give: 0 takes no shard as long as others can. */
export const SHARD_WEIGHT_MAX = 100;
