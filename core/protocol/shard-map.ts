import { z } from 'zod';
import { SHARD_WEIGHT_MAX } from './shard-weight.ts';
import { SHARD_COUNT } from './shards.ts';

/** Who has a shard. */
export interface ShardEntry {
  /** Takes its readings in, and writes them to the store. */
  owner: string;
  /** Keeps its readings until the owner has stored them, and becomes the owner when that one dies. Absent where there is no other. */
  standBy?: string;
  /** Is to become owner or stand-by, and does as soon as it has said that it gets the readings; until then all stays as it is. */
  next?: string;
  /** Epoch of the map in which `next` was named. */
  nextSince?: number;
}

const name = z.string().min(1).max(64);

/** As it is written down: [owner, stand-by, next, epoch of next], so that 64 of them stay short. */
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
  /** What the operator has set; 1 when nothing was. */
  set: z.number().min(0).max(SHARD_WEIGHT_MAX),
  /** By what the leader multiplies it while the gateway has more to do than it can, up to 1. */
  factor: z.number().gt(0).max(1),
});
export type ShardWeight = z.infer<typeof shardWeightSchema>;

/** Which gateway has which shard, as the gateways of a site agree on it. */
export const shardMapSchema = z.object({
  /** 1 for the first map of a site, one more with each. */
  epoch: z.int().positive(),
  /** Token of the leader that wrote it. */
  term: z.int().nonnegative(),
  /** The gateways that it divides the shards among, sorted. */
  members: z.array(name),
  /** Of those members that do not have the weight 1. */
  weights: z.record(z.string(), shardWeightSchema).default({}),
  /** By number, all 64. Empty in what an earlier version wrote, which knew of members only. */
  shards: z
    .array(entrySchema)
    .refine(({ length }) => length === 0 || length === SHARD_COUNT, `must have 0 or ${SHARD_COUNT} shards`)
    .default([]),
});
export type ShardMap = z.output<typeof shardMapSchema>;

export function encodeShardMap(map: ShardMap): string {
  return JSON.stringify(z.encode(shardMapSchema, map));
}

/** Throws a ZodError or a SyntaxError for what is no map. */
export function decodeShardMap(text: string): ShardMap {
  return shardMapSchema.parse(JSON.parse(text));
}

/** What a gateway is to a shard. */
export type ShardRole = 'owner' | 'standBy' | 'next';

/** Undefined for a gateway that has nothing to do with the shard. One that is both stand-by and next is stand-by. */
export function roleIn(entry: ShardEntry | undefined, gateway: string): ShardRole | undefined {
  if (entry === undefined) return undefined;
  if (entry.owner === gateway) return 'owner';
  if (entry.standBy === gateway) return 'standBy';
  return entry.next === gateway ? 'next' : undefined;
}

/** What `GET /shards` of a gateway answers: the map that it goes by. */
export const shardsViewSchema = z.object({
  gateway: z.string(),
  /** 0 while there is no map: then members divide the shards by hashing alone. */
  epoch: z.int().nonnegative(),
  term: z.int().nonnegative(),
  members: z.array(z.string()),
  /** Of every member. */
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
