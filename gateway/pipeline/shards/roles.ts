import { roleIn, SHARD_COUNT, type ShardEntry, type ShardMap, type ShardRole } from '../../../core/protocol/index.ts';
import { planShards } from './core/index.ts';
import type { Handovers } from './disk-handover.ts';

export interface RoleChange {
  /** `fromDead` is the subset of `gained` whose owner died without a handover. */
  gained: Set<number>;
  fromDead: Set<number>;
  lost: Set<number>;
}

export class Roles {
  readonly #gateway: string;
  #map: ShardMap | undefined;
  #entries: readonly ShardEntry[];

  /** Without a shard map from the leader, shards are assigned by hashing, as in a new cluster's initial map. */
  constructor(gateway: string, members: readonly string[], map: ShardMap | undefined) {
    this.#gateway = gateway;
    this.#map = map;
    this.#entries = map?.shards ?? firstShards(members);
  }

  get map(): ShardMap | undefined {
    return this.#map;
  }

  get epoch(): number {
    return this.#map?.epoch ?? 0;
  }

  get entries(): readonly ShardEntry[] {
    return this.#entries;
  }

  of(shard: number): ShardRole | undefined {
    return roleIn(this.#entries[shard], this.#gateway);
  }

  /** Whether this gateway is named as the shard's next owner, even if it is also its standby. */
  isNext(shard: number): boolean {
    return this.#entries[shard]?.next === this.#gateway;
  }

  /** The shards in which this gateway has `role`, or any role if it is omitted. */
  with(role?: ShardRole): number[] {
    const shards = [...Array(SHARD_COUNT).keys()];
    return shards.filter((shard) => (role === undefined ? this.of(shard) !== undefined : this.of(shard) === role));
  }

  othersOf(shard: number): string[] {
    const { owner, standBy, next } = this.#entries[shard] as ShardEntry;
    const named = [owner, standBy, next].filter((name) => name !== undefined && name !== this.#gateway);
    return [...new Set(named as string[])];
  }

  /**
   * Applies a shard map with two overrides. First, this gateway takes the shards of the `covered` (unreachable) gateways. Then the shards
   * of each gateway with a failing disk go to the gateways that `handovers` lists for it.
   */
  change(map: ShardMap, covered: readonly string[] = [], handovers?: Handovers): RoleChange {
    const before = this.#entries;
    this.#map = map;
    this.#entries = map.shards.map((planned, shard) => {
      const entry: ShardEntry = covered.includes(planned.owner)
        ? { owner: this.#gateway, standBy: planned.owner }
        : planned;
      const heirs = handovers?.get(entry.owner) ?? [];
      const heir = heirs.find((name) => name === entry.standBy) ?? heirs[shard % heirs.length];
      return heir === undefined ? entry : { ...entry, owner: heir, standBy: entry.owner };
    });
    const change: RoleChange = { gained: new Set(), fromDead: new Set(), lost: new Set() };
    for (const shard of Array(SHARD_COUNT).keys()) {
      const was = before[shard]?.owner === this.#gateway;
      const is = this.#entries[shard]?.owner === this.#gateway;
      if (was && !is) change.lost.add(shard);
      if (was || !is) continue;
      change.gained.add(shard);
      if (before[shard]?.next !== this.#gateway) change.fromDead.add(shard);
    }
    return change;
  }
}

function firstShards(members: readonly string[]): ShardEntry[] {
  return planShards([], { members, dead: new Set(), weights: new Map(), epoch: 0, isReady: () => false });
}
