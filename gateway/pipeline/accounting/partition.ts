import { z } from 'zod';
import type { DeliveryCounts, FeedShardState } from '../../../core/protocol/index.ts';

const OUTCOMES = [
  'stored',
  'duplicates',
  'rejected',
  /** Dropped at the buffer's limit. */
  'dropped',
  /** Removed from the broker's journal before a gateway read them. */
  'lost',
  /** Subsets of `stored`: `overwritten` readings replaced an earlier point, and `plain` ones are not tracked by sequence number. */
  'overwritten',
  'plain',
  /** Readings with a sequence number that may be counted twice: by another gateway too, or by this one before a restart. */
  'uncertain',
  /** `plain` readings that count as new points, but may be a device's retries. */
  'suspect',
  /** Not a sum: the highest timestamp among the readings that only their timestamp identifies. */
  'newestMs',
  /**
   * A journal offset, set by the broker when it starts a new epoch (generation) of its journal, as after a rollback. The messages below
   * this offset were carried over from the previous epoch.
   */
  'carriedEnd',
  /** At most this many `plain` readings came from messages below `carriedEnd`, and so may be counted in both epochs. */
  'carried',
] as const;
export type Outcomes = Record<(typeof OUTCOMES)[number], number>;

function noOutcomes(): Outcomes {
  return {
    stored: 0,
    duplicates: 0,
    rejected: 0,
    dropped: 0,
    lost: 0,
    overwritten: 0,
    plain: 0,
    uncertain: 0,
    suspect: 0,
    newestMs: 0,
    carriedEnd: 0,
    carried: 0,
  };
}

function sum(...parts: Record<string, number>[]): Outcomes {
  const total = noOutcomes();
  for (const part of parts) for (const name of OUTCOMES) total[name] += part[name] ?? 0;
  total.newestMs = parts.reduce((newestMs, part) => Math.max(newestMs, part['newestMs'] ?? 0), 0);
  return total;
}

function withoutZeros(counts: Outcomes): Record<string, number> {
  return Object.fromEntries(Object.entries(counts).filter(([, value]) => value > 0));
}

interface Cursor {
  /** The offset of the next message in the broker's journal. */
  offset: number;
  counts: Outcomes;
}

/** A fetched range of messages, whose records lie between two buffer positions. `counts` assumes that the store accepts them. */
export interface Stretch extends Cursor {
  from: number;
  /** The buffer position after the range's last record; Infinity until all its records are appended. */
  to: number;
  /** How many of its messages wait for a slow codec, and so are in none of the counts yet. */
  held?: number;
}

const count = z.int().min(0);
const cursorSchema = z.object({ offset: count, counts: z.record(z.string(), count) });
export const partitionSchema = cursorSchema.extend({
  shard: count.max(63),
  received: count,
  replayEnd: count,
  pending: z.array(cursorSchema.extend({ from: count, to: count })),
});
type PartitionSnapshot = z.infer<typeof partitionSchema>;

/** Limit on pending stretches (fetched but unstored ranges). Beyond it, as in a store outage, the two shortest neighbours merge. */
const STRETCHES_MAX = 8;
/** A placeholder for `replayEnd` until the broker next reports its end offset. It may itself be checkpointed and shared. */
const UNKNOWN_END = Number.MAX_SAFE_INTEGER;

/**
 * One shard of one broker's journal, as this gateway knows it. Its offsets, in order:
 *
 *    0 ... committed at the broker ... stored or rejected by the store ... read into the buffer ... received by the broker
 */
export class Partition {
  readonly shard: number;
  received = 0;
  /** Messages below this offset may have been read before, so the dedup index may already have their readings. */
  replayEnd = 0;
  /** Messages below this offset arrived while another gateway owned the shard. */
  inheritedEnd = 0;
  /** The highest timestamp among the counted readings that this process did not decode, or has forgotten. */
  unseenMs = 0;
  #oldest = 0;
  #committed: Cursor = { offset: 0, counts: noOutcomes() };
  #settled = this.#committed;
  #pending: Stretch[] = [];

  constructor(shard: number, saved?: PartitionSnapshot) {
    this.shard = shard;
    if (saved === undefined) return;
    this.received = saved.received;
    this.replayEnd = saved.replayEnd;
    this.#settled = { offset: saved.offset, counts: sum(saved.counts) };
    this.#pending = saved.pending.map((stretch) => ({ ...stretch, counts: sum(stretch.counts) }));
    this.noteForgotten();
  }

  /** The next offset to fetch. */
  get offset(): number {
    return (this.#pending.at(-1) ?? this.#settled).offset;
  }

  /** The store has everything below this offset. */
  get settledOffset(): number {
    return this.#best().cursor.offset;
  }

  /**
   * The most stored readings that may be counted twice, because the broker carried their messages over from the previous generation (epoch)
   * of its journal. Undefined if it carried no messages over.
   */
  get carried(): number | undefined {
    const { carriedEnd, carried } = this.#best().cursor.counts;
    return carriedEnd > 0 ? carried : undefined;
  }

  /** Whether another gateway has committed beyond `offset`. */
  get isOvertaken(): boolean {
    return this.#committed.offset > this.offset;
  }

  /** Call when recovery found readings beyond the checkpoint: any message that the broker has so far may then be a replay. */
  noteUncheckedTail(): void {
    this.replayEnd = UNKNOWN_END;
  }

  noteState({ received, oldest, offset, counts }: FeedShardState): void {
    this.received = Math.max(this.received, received);
    if (this.replayEnd === UNKNOWN_END) this.replayEnd = this.received;
    this.#oldest = oldest;
    this.#committed = { offset, counts: sum(counts) };
    if (this.isOvertaken) this.noteForgotten();
  }

  /** Call when the gateway may not remember the timestamps of all readings that are counted so far. */
  noteForgotten(): void {
    this.unseenMs = sum(...[this.#committed, this.#settled, ...this.#pending].map(({ counts }) => counts)).newestMs;
  }

  /** Advances past the messages that other gateways have committed. Do not call it while a batch is being fetched or appended. */
  catchUp(): void {
    if (this.#committed.offset < this.offset) return;
    this.#settled = this.#committed;
    this.#pending = [];
  }

  /** Starts tracking a fetched range of messages that ends before `offset`. The caller fills in `counts`, and then `to`. */
  begin(offset: number, from: number): Stretch {
    if (this.#pending.length >= STRETCHES_MAX) this.#mergeShortest();
    const stretch = { offset, from, to: Number.POSITIVE_INFINITY, counts: noOutcomes() };
    this.#pending.push(stretch);
    this.received = Math.max(this.received, offset);
    this.replayEnd = Math.max(this.replayEnd, offset);
    return stretch;
  }

  /**
   * Merges the two shortest neighbouring ranges. Similar lengths keep the cursor close behind a store that confirms writes late. An
   * unfinished range is left alone, since its counts still change.
   */
  #mergeShortest(): void {
    const lengths = this.#pending.slice(1).map(({ to }, at) => {
      const before = this.#pending[at] as Stretch;
      return Math.max(to, before.to) - before.from;
    });
    const shortest = lengths.reduce((one, other) => Math.min(one, other));
    if (shortest === Number.POSITIVE_INFINITY) return;
    const at = lengths.lastIndexOf(shortest);
    const [one, other] = this.#pending.slice(at) as [Stretch, Stretch];
    const to = Math.max(one.to, other.to);
    this.#pending.splice(at, 2, { ...other, from: one.from, to, counts: sum(one.counts, other.counts) });
  }

  stretchAt(position: number): Stretch | undefined {
    return this.#pending.find(({ from, to, counts }) => from <= position && position < to && counts.stored > 0);
  }

  /**
   * Call after downsampling a full buffer has copied records from before position `below` to its end. Their messages then count
   * as stored only once the store reaches position `end`.
   */
  extend(below: number, end: number): void {
    for (const stretch of this.#pending) if (stretch.from < below) stretch.to = Math.max(stretch.to, end);
  }

  /** Rewinds to the first fetched range whose buffer records are damaged, so that it is fetched again. Returns whether there was one. */
  rewind(isDamaged: (stretch: Stretch) => boolean): boolean {
    const first = this.#pending.findIndex(isDamaged);
    if (first >= 0) this.#pending.length = first;
    return first >= 0;
  }

  /** Advances the cursor, given that the store has accepted or rejected every buffer record below the position. */
  settle(position: number): void {
    while (this.#pending[0] !== undefined && this.#pending[0].to <= position) {
      const { offset, counts } = this.#pending.shift() as Stretch;
      if (this.#settled.offset < this.#settled.counts.carriedEnd) counts.carried = counts.plain;
      this.#settled = { offset, counts: sum(this.#settled.counts, counts) };
    }
  }

  /** Returns the cursor to commit, if the broker's is behind. If that commit is lost, the broker's next report triggers it again. */
  takeCommit(): { shard: number; offset: number; counts: Record<string, number> } | undefined {
    if (this.#settled.offset <= this.#committed.offset) return undefined;
    this.#committed = this.#settled;
    return { shard: this.shard, offset: this.#settled.offset, counts: withoutZeros(this.#settled.counts) };
  }

  /** The best known message counts for this shard. With `isOwner`, `lost` includes unread messages that the journal has dropped. */
  totals(isOwner: boolean): {
    counts: DeliveryCounts;
    lost: number;
    unread: number;
    plain: number;
    plainQueued: number;
    numbered: { stored: number; uncertain: number };
    suspect: number;
  } {
    const { cursor, pending } = this.#best();
    const waiting = sum(...pending.map(({ counts }) => counts));
    const all = pending.length === 0 ? cursor.counts : sum(cursor.counts, waiting);
    const { offset } = pending.at(-1) ?? cursor;
    const skipped = isOwner ? Math.max(0, this.#oldest - offset) : 0;
    const unread = pending.reduce((total, { held = 0 }) => total + held, Math.max(0, this.received - offset - skipped));
    const { stored, overwritten, plain, uncertain, suspect } = cursor.counts;
    const { duplicates, rejected } = all;
    const [lost, queued] = [all.lost + skipped, waiting.stored + unread];
    const dropped = all.dropped + lost;
    const received = stored + queued + duplicates + rejected + dropped;
    const counts = { received, stored, queued, duplicates, rejected, dropped, overwritten };
    const numbered = { stored: stored - plain, uncertain };
    return { counts, lost, unread, plain: all.plain, plainQueued: waiting.plain, numbered, suspect };
  }

  /** A restart reads the batches that end beyond the buffer position `until` again. */
  snapshot(until = Number.POSITIVE_INFINITY): PartitionSnapshot {
    const { cursor, pending } = this.#best();
    const { shard, received, replayEnd } = this;
    const end = pending.findIndex(({ to }) => !Number.isFinite(to) || to > until);
    const durable = end < 0 ? pending : pending.slice(0, end);
    return {
      shard,
      received,
      replayEnd,
      offset: cursor.offset,
      counts: withoutZeros(cursor.counts),
      pending: durable.map(({ offset, from, to, counts }) => ({ offset, from, to, counts: withoutZeros(counts) })),
    };
  }

  #best(): { cursor: Cursor; pending: readonly Stretch[] } {
    if (this.#committed.offset >= this.offset) return { cursor: this.#committed, pending: [] };
    return { cursor: this.#settled, pending: this.#pending };
  }
}
