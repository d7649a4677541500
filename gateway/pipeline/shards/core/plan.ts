import { SHARD_COUNT, type ShardEntry, shardPreference, type Weights } from '../../../../core/protocol/index.ts';

/*
 * Who has which shard from now on. The map before decides as much as the hashing: a shard stays with its owner until the
 * gateway that is to have it gets its readings too. So a gateway that joins, comes back or gains weight is first named as
 * `next`, subscribes, says so, and only then becomes the owner; nothing pauses. Only death moves a shard at once, to its
 * stand-by, which has what the owner had not stored.
 */

export interface PlanInput {
  /** The gateways that the site has agreed on. */
  members: readonly string[];
  /** Gateways that are thought to be dead, members or not. */
  dead: ReadonlySet<string>;
  /** 1 for who is not named. */
  weights: Weights;
  /** Epoch of the map that is planned. */
  epoch: number;
  /** Whether the gateway has said that it gets the readings of the shard, as it was asked to by the map of epoch `since` or a later one. */
  isReady: (gateway: string, shard: number, since: number) => boolean;
}

/**
 * The next map on the one before (none, or all 64 entries). The same entries, also by identity, where nothing changes. With no
 * live member at all everything stays as it is.
 */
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

export function isSame(one: ShardEntry, other: ShardEntry): boolean {
  return (
    one.owner === other.owner &&
    one.standBy === other.standBy &&
    one.next === other.next &&
    one.nextSince === other.nextSince
  );
}

/** One shard. `preference`: the live members, the one first that is to own it. */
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

  /** One that leaves, as a member no more that lives, owns its shards until the next is ready. */
  #survivingOwner(): string {
    const { owner, standBy, next } = this.#before;
    if (!this.#input.dead.has(owner)) return owner;
    return [standBy, next].find((gateway) => this.#isLive(gateway)) ?? (this.#preference[0] as string);
  }

  /** A shard without a stand-by gets one at once; it would be no better off waiting for it to be ready. */
  #survivingStandBy(owner: string): string | undefined {
    const { standBy } = this.#before;
    if (this.#isLive(standBy) && standBy !== owner) return standBy;
    return this.#preference.find((gateway) => gateway !== owner);
  }

  /** Where it is as good as another, the old owner, since it has had all readings so far. */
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
