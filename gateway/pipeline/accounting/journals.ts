import { z } from 'zod';
import {
  extendLineage,
  isForked,
  type Lineage,
  lineageSchema,
  type OriginDelivery,
  SHARD_COUNT,
} from '../../../core/protocol/index.ts';
import { Partition, partitionSchema } from './partition.ts';

export const journalsSchema = z.array(
  z.object({
    broker: z.string(),
    epoch: z.string(),
    lineage: lineageSchema.optional(),
    isLost: z.boolean(),
    hasCopies: z.boolean().optional(),
    isRecovered: z.boolean().optional(),
    caughtUpMs: z.number().optional(),
    partitions: z.array(partitionSchema),
  }),
);
type JournalsSnapshot = z.infer<typeof journalsSchema>;

/** This gateway's view of one broker's journal. A replaced journal, as after a lost disk, has a new `epoch`. */
export interface Journal {
  readonly broker: string;
  readonly epoch: string;
  /**
   * Identifies the journal history to which the offsets refer, since a journal that is restored from a backup reuses offsets for other
   * messages. Only a replicated journal reports it.
   */
  lineage?: Lineage | undefined;
  state: OriginDelivery['state'];
  /** Whether other brokers may hold copies that have to be read if the journal is not up. */
  hasCopies?: boolean | undefined;
  /** Whether the copies are known to hold every message that the broker acknowledged. */
  isRecovered?: boolean | undefined;
  /** When this gateway last read the journal to its end, or else first saw it. If the journal is lost, the delivery gap starts here. */
  caughtUpMs: number | undefined;
  /** When a long poll of an in-process journal ended or will time out. A new message ends the poll at once. */
  polledMs?: number;
  /** Until when this process read the journal's messages as they arrived; Infinity while it does. */
  followedMs?: number;
  readonly partitions: readonly Partition[];
}

/** A journal counts as caught up for this long after it was read to the end: two long polls of another node's idle feed. */
const CAUGHT_UP_MS = 12_000;

/** A device that loses its broker is assumed to retry at another within this time. */
const FAILOVER_MS = 300_000;

export function isCaughtUp({ caughtUpMs = 0, polledMs = 0 }: Journal, nowMs: number): boolean {
  return nowMs - Math.max(caughtUpMs, polledMs) < CAUGHT_UP_MS;
}

export function isReadable({ state, hasCopies = false }: Journal): boolean {
  return state !== 'lost' || hasCopies;
}

/**
 * Call before using offsets from a broker or a journal copy, whose lineage is `source`. Returns false if its history has diverged from
 * `journal`, as after a restore from a backup: its offsets then refer to other messages. Otherwise updates `journal.lineage`.
 */
export function followLineage(journal: Journal, source: Lineage | undefined): boolean {
  if (isForked(journal.lineage, source)) return false;
  journal.lineage = extendLineage(journal.lineage, source);
  return true;
}

/** Limit on remembered lost journals. Beyond it, the oldest is forgotten along with its counts. */
const LOST_MAX = 64;

/** The brokers' journals that this gateway has seen, remembered to detect when one is replaced. */
export class Journals {
  readonly all: Journal[];

  constructor(saved: JournalsSnapshot = []) {
    this.all = saved.map(journalOf);
  }

  current(broker: string): Journal | undefined {
    return this.all.find((journal) => journal.broker === broker && journal.state !== 'lost');
  }

  /** Adds a broker's journal, or revives a lost one that has come back. The broker's previous journal is marked as lost. */
  open(broker: string, epoch: string): Journal {
    const previous = this.current(broker);
    if (previous !== undefined) previous.state = 'lost';
    const lost = this.all.filter(({ state }) => state === 'lost');
    const known = lost.find((each) => each.broker === broker && each.epoch === epoch);
    if (known !== undefined) return Object.assign(known, { state: 'unreachable' });
    if (lost.length > LOST_MAX) this.all.splice(this.all.indexOf(lost[0] as Journal), 1);
    const journal = journalOf({ broker, epoch, isLost: false, partitions: [] });
    this.all.push(journal);
    return journal;
  }

  /** Finds a journal, or adds it as lost. Undefined at the limit. */
  find(broker: string, epoch: string): Journal | undefined {
    const known = this.all.find((each) => each.broker === broker && each.epoch === epoch);
    if (known !== undefined || this.all.filter(({ state }) => state === 'lost').length >= LOST_MAX) return known;
    this.all.push(journalOf({ broker, epoch, isLost: true, partitions: [] }));
    return this.all.at(-1);
  }

  /**
   * Merges another gateway's final counts (stored, rejected, dropped) for a lost journal, if newer. Ignores a journal that is
   * live here.
   */
  mergeLost(saved: JournalsSnapshot[number]): Journal | undefined {
    const journal = this.find(saved.broker, saved.epoch);
    if (journal?.state !== 'lost' || !followLineage(journal, saved.lineage)) return journal;
    journal.caughtUpMs ??= saved.caughtUpMs;
    if (saved.hasCopies && !journal.isRecovered) journal.hasCopies = true;
    for (const theirs of saved.partitions) {
      const partition = journal.partitions[theirs.shard] as Partition;
      if (theirs.offset >= partition.snapshot().offset) partition.noteState({ ...theirs, oldest: 0 });
    }
    return journal;
  }

  partitions(shard?: number): Partition[] {
    if (shard !== undefined) return this.all.map(({ partitions }) => partitions[shard] as Partition);
    return ([] as Partition[]).concat(...this.all.map(({ partitions }) => partitions));
  }

  /** The highest timestamp among a shard's counted readings that this process did not decode, or has forgotten. */
  unseenMs(shard: number): number {
    return Math.max(...this.partitions(shard).map(({ unseenMs }) => unseenMs));
  }

  /**
   * Whether another journal may hold the originals of retries that arrive now. This process has not read them, and another gateway may
   * count them. `startMs` stands for the time at which it lost a journal that it has never followed.
   */
  hasUnreadBeside(own: Journal, nowMs: number, startMs: number): boolean {
    const isUnread = ({ followedMs = startMs }: Journal): boolean =>
      Number.isFinite(followedMs) && nowMs - followedMs < FAILOVER_MS;
    return this.all.some((each) => each !== own && isReadable(each) && isUnread(each));
  }

  /** For each live journal, the offset below which the dedup index may already have the shard's readings. */
  replayEnds(shard: number): Record<string, number> {
    const live = this.all.filter(isReadable);
    return Object.fromEntries(live.map((each) => [journalId(each), (each.partitions[shard] as Partition).replayEnd]));
  }

  mergeReplayEnds(shard: number, ends: Record<string, number>): void {
    for (const journal of this.all) {
      const partition = journal.partitions[shard] as Partition;
      partition.replayEnd = Math.max(partition.replayEnd, ends[journalId(journal)] ?? 0);
    }
  }

  snapshot(until?: number): JournalsSnapshot {
    return this.all.map(({ broker, epoch, lineage, state, caughtUpMs, hasCopies, isRecovered, partitions }) => ({
      broker,
      epoch,
      lineage,
      caughtUpMs,
      hasCopies,
      isRecovered,
      isLost: state === 'lost',
      partitions: partitions.filter((each) => each.received + each.replayEnd > 0).map((each) => each.snapshot(until)),
    }));
  }
}

export function journalId({ broker, epoch }: Pick<Journal, 'broker' | 'epoch'>): string {
  return `${broker}/${epoch}`;
}

function journalOf({ isLost, caughtUpMs, partitions, ...rest }: JournalsSnapshot[number]): Journal {
  const saved = new Map(partitions.map((partition) => [partition.shard, partition]));
  return {
    ...rest,
    caughtUpMs,
    state: isLost ? 'lost' : 'unreachable',
    partitions: Array.from({ length: SHARD_COUNT }, (_, shard) => new Partition(shard, saved.get(shard))),
  };
}
