import { z } from 'zod';
import { fnv1a, SHARD_COUNT, shardPreference } from '../../protocol/index.ts';

/** A group of embedded stores. Each point is replicated to some of them, and any of them can answer a query. */
export const storeGroupSchema = z.strictObject({
  members: z
    .array(
      z.strictObject({
        name: z.string().min(1).max(64).describe('Store name; renaming a store moves data.'),
        url: z.url({ protocol: /^https?$/ }).describe('Base URL of the store.'),
      }),
    )
    .min(1)
    .max(16)
    .describe('All stores of the cluster, in any order.'),
  copies: z.int().min(1).default(2).describe('Replication factor: stores that hold each point.'),
});
export type StoreGroupConfig = z.output<typeof storeGroupSchema>;

/** The default tag for partitioning points. */
export const PLACED_BY = 'device';

/**
 * Assigns 64 partitions to a group's stores by rendezvous hashing, so adding or removing a store moves only its own partitions.
 *
 * Points are partitioned by device rather than series: dashboards filter or group by device, so one store can compute each result
 * series with any function. Points without the tag are partitioned by measurement.
 */
export class Placement {
  /** The replication factor. */
  readonly copies: number;
  readonly #preferences: readonly (readonly number[])[];

  constructor({ members, copies }: StoreGroupConfig) {
    const names = members.map(({ name }) => name);
    this.copies = Math.min(copies, names.length);
    this.#preferences = Array.from({ length: SHARD_COUNT }, (_, part) => {
      return shardPreference(part, names).map((name) => names.indexOf(name));
    });
  }

  get parts(): readonly number[] {
    return [...this.#preferences.keys()];
  }

  /** Member indexes in order of preference; the first `copies` hold the partition. */
  preferenceOf(part: number): readonly number[] {
    return this.#preferences[part] as readonly number[];
  }

  ownersOf(part: number): readonly number[] {
    return this.preferenceOf(part).slice(0, this.copies);
  }

  isOwner(member: number, part: number): boolean {
    return this.preferenceOf(part).indexOf(member) < this.copies;
  }

  /** The partitions with no replica among these members. */
  partsWithout(members: ReadonlySet<number>): number[] {
    return this.parts.filter((part) => !this.ownersOf(part).some((owner) => members.has(owner)));
  }
}

/** A point's partition, by its placement tag or else its measurement. */
export function partOf(measurement: string, tag: string | undefined): number {
  return fnv1a(tag === undefined || tag === '' ? `/${measurement}` : tag) % SHARD_COUNT;
}
