import { z } from 'zod';
import { SHARD_WEIGHT_MAX } from './shard-weight.ts';
import { SHARD_COUNT } from './shards.ts';

export interface ShardEntry {
  /** Ingests the shard's readings and writes them to the store. */
  owner: string;
  /** Takes over if the owner dies. Absent if there is no other gateway. */
  standBy?: string;
  /** The gateway that is being handed the shard. It becomes owner or standby once it confirms that it receives the readings. */
  next?: string;
  /** The epoch of the map that assigned `next`. */
  nextSince?: number;
}

const name = z.string().min(1).max(64);

/** Encoded compactly as [owner, standBy, next, nextSince]. */
const entrySchema = z.codec(
  z.tuple([name, name.nullable(), name.nullable(), z.int().nonnegative()]),
  z.custom<ShardEntry>(),
  {
    decode: ([owner, standBy, next, nextSince]): ShardEntry => ({
      owner,
      ...(standBy === null ? {} : { standBy }),
      ...(next === null ? {} : { next, nextSince }),
    }),
    encode: ({ owner, standBy, next, nextSince }) =>
      [owner, standBy ?? null, next ?? null, next === undefined ? 0 : (nextSince ?? 0)] as [
        string,
        string | null,
        string | null,
        number,
      ],
  },
);

export const shardWeightSchema = z.object({
  /** The operator's setting. Default: 1. */
  set: z.number().min(0).max(SHARD_WEIGHT_MAX),
  /** A multiplier that the leader lowers while the gateway is overloaded. */
  factor: z.number().gt(0).max(1),
});
export type ShardWeight = z.infer<typeof shardWeightSchema>;

/** The cluster's committed assignment of shards to gateways. */
export const shardMapSchema = z.object({
  /** Starts at 1, and increments with each map. */
  epoch: z.int().positive(),
  /** The fencing token of the leader that wrote the map. */
  term: z.int().nonnegative(),
  /** The gateways that share the shards, sorted. */
  members: z.array(name),
  /** The weights of the members whose weight is not 1. */
  weights: z.record(z.string(), shardWeightSchema),
  /** Indexed by shard. */
  shards: z.array(entrySchema).length(SHARD_COUNT),
});
export type ShardMap = z.output<typeof shardMapSchema>;

export function encodeShardMap(map: ShardMap): string {
  return JSON.stringify(z.encode(shardMapSchema, map));
}

/** Throws a ZodError or SyntaxError. */
export function decodeShardMap(text: string): ShardMap {
  return shardMapSchema.parse(JSON.parse(text));
}

export type ShardRole = 'owner' | 'standBy' | 'next';

/** `standBy` takes precedence over `next`. */
export function roleIn(entry: ShardEntry | undefined, gateway: string): ShardRole | undefined {
  if (entry === undefined) return undefined;
  if (entry.owner === gateway) return 'owner';
  if (entry.standBy === gateway) return 'standBy';
  return entry.next === gateway ? 'next' : undefined;
}

/** The response to `GET /shards`: the gateway's current map. */
export const shardsViewSchema = z.object({
  gateway: z.string(),
  /** 0 while there is no map; shards are then assigned by hashing alone. */
  epoch: z.int().nonnegative(),
  term: z.int().nonnegative(),
  members: z.array(z.string()),
  /** The weights of all members, including those with the default. */
  weights: z.record(z.string(), shardWeightSchema),
  shards: z.array(
    z.object({
      shard: z.int(),
      owner: z.string(),
      standBy: z.string().optional(),
      next: z.string().optional(),
    }),
  ),
});
export type ShardsView = z.infer<typeof shardsViewSchema>;
