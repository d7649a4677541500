import { z } from 'zod';
import { fnv1a, SHARD_COUNT, shardPreference } from '../protocol/index.ts';

/** Embedded stores that share the data: each point is in some of them, and each of them answers for all. */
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

/** The tag that says where a point belongs, unless a group is told another. */
export const PLACED_BY = 'device';

/**
 * Which stores of a group have what: 64 parts, each with an order of preference by rendezvous hashing (Thaler & Ravishankar 1998), so that a
 * store that comes or goes moves its own parts only.
 *
 * A point goes by its device and not by its series: dashboards ask for a device or group by it, and then one store computes each series of
 * the answer, whatever the function. What has no such tag goes by its measurement, for the same reason.
 */
export class Placement {
  /** How many stores have each point. */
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

  /** All members by their place in the configuration; the first `copies` of them have the part. */
  preferenceOf(part: number): readonly number[] {
    return this.#preferences[part] as readonly number[];
  }

  ownersOf(part: number): readonly number[] {
    return this.preferenceOf(part).slice(0, this.copies);
  }

  isOwner(member: number, part: number): boolean {
    return this.preferenceOf(part).indexOf(member) < this.copies;
  }

  /** Parts of which none of the owners is among these members. */
  partsWithout(members: ReadonlySet<number>): number[] {
    return this.parts.filter((part) => !this.ownersOf(part).some((owner) => members.has(owner)));
  }
}

/** The part of a point, by the value of the tag that it is placed by, or by its measurement when it has none. */
export function partOf(measurement: string, tag: string | undefined): number {
  return fnv1a(tag === undefined || tag === '' ? `/${measurement}` : tag) % SHARD_COUNT;
}
