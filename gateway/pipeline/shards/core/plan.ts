import { SHARD_COUNT, type ShardEntry, shardPreference, type Weights } from '../../../../core/protocol/index.ts';

/*
 * Shard handover has two steps. A gateway that joins, returns or gains weight is first named `next`, subscribes and reports
 * ready, and only then becomes the owner, so ingestion never pauses. Only an owner's death moves a shard at once, to its standby.
 */

export interface PlanInput {
  members: readonly string[];
  /** The gateways that the failure detector considers down, including non-members. */
  dead: ReadonlySet<string>;
  /** The default weight is 1. */
  weights: Weights;
  /** The epoch of the map being planned. */
  epoch: number;
  /** Whether the gateway has reported ready for the shard, under a map of epoch `since` or later. */
  isReady: (gateway: string, shard: number, since: number) => boolean;
}

/** Plans every shard's roles from `before` (empty, or all 64). Unchanged entries are reused. Without a live member, nothing changes. */
export function planShards(before: readonly ShardEntry[], input: PlanInput): ShardEntry[] {
  const live = input.members.filter((member) => !input.dead.has(member));
  const ranked = live.length > 0 ? live : input.members;
  return Array.from({ length: SHARD_COUNT }, (_, shard) => {
    const entry = before[shard];
    const preference = shardPreference(shard, ranked, input.weights);
    if (entry === undefined) return firstEntry(preference);
    if (live.length === 0) return entry;
    const planned = new ShardPlan(shard, entry, preference, input).plan();
    return isSame(entry, planned) ? entry : planned;
  });
}

function firstEntry([owner, standBy]: readonly string[]): ShardEntry {
  return { owner: owner as string, ...(standBy === undefined ? {} : { standBy }) };
}

function isSame(one: ShardEntry, other: ShardEntry): boolean {
  return (
    one.owner === other.owner &&
    one.standBy === other.standBy &&
    one.next === other.next &&
    one.nextSince === other.nextSince
  );
}

/** Plans one shard. `preference` lists the live members, the intended owner first. */
class ShardPlan {
  readonly #shard: number;
  readonly #before: ShardEntry;
  readonly #preference: readonly string[];
  readonly #input: PlanInput;

  constructor(shard: number, before: ShardEntry, preference: readonly string[], input: PlanInput) {
    this.#shard = shard;
    this.#before = before;
    this.#preference = preference;
    this.#input = input;
  }

  plan(): ShardEntry {
    let owner = this.#survivingOwner();
    let standBy = this.#survivingStandBy(owner);
    const [first, second] = this.#preference;
    const { next } = this.#before;
    if (next !== undefined && this.#isReady(next)) {
      if (next === first && owner !== first) {
        [owner, standBy] = [first, this.#standByAfterHandOver(owner, standBy, first)];
      } else if (next === second && owner === first) {
        standBy = second;
      }
    }
    return this.#entry(owner, standBy, owner !== first ? first : standBy !== second ? second : undefined);
  }

  /** Keeps the owner unless it is dead, so a removed but live gateway has its shards until the next owner is ready. */
  #survivingOwner(): string {
    const { owner, standBy, next } = this.#before;
    if (!this.#input.dead.has(owner)) return owner;
    return [standBy, next].find((gateway) => this.#isLive(gateway)) ?? (this.#preference[0] as string);
  }

  /** A missing standby is replaced at once, without waiting for readiness. */
  #survivingStandBy(owner: string): string | undefined {
    const { standBy } = this.#before;
    if (this.#isLive(standBy) && standBy !== owner) return standBy;
    return this.#preference.find((gateway) => gateway !== owner);
  }

  /** Picks the standby after a handover. Prefers the old owner where valid, since it has seen all readings so far. */
  #standByAfterHandOver(oldOwner: string, standBy: string | undefined, owner: string): string | undefined {
    const isBest = oldOwner === this.#preference[1];
    if (standBy !== undefined && standBy !== owner && !isBest) return standBy;
    return this.#isLive(oldOwner) ? oldOwner : this.#preference.find((gateway) => gateway !== owner);
  }

  #entry(owner: string, standBy: string | undefined, next: string | undefined): ShardEntry {
    const since = next === this.#before.next ? this.#before.nextSince : this.#input.epoch;
    return {
      owner,
      ...(standBy === undefined ? {} : { standBy }),
      ...(next === undefined || since === undefined ? {} : { next, nextSince: since }),
    };
  }

  #isLive(gateway: string | undefined): gateway is string {
    return gateway !== undefined && this.#preference.includes(gateway);
  }

  #isReady(gateway: string): boolean {
    const { nextSince } = this.#before;
    return this.#isLive(gateway) && nextSince !== undefined && this.#input.isReady(gateway, this.#shard, nextSince);
  }
}
