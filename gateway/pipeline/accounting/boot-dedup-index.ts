import { z } from 'zod';
import { IntervalSet } from './interval-set.ts';
import { runMarksSchema, SequenceRun } from './sequence-run.ts';

/** Ranges kept of one life of a device. A device that skips numbers all the time must not fill the ledger. */
const RANGES_MAX = 64;

/**
 * A jump of more than this is no gap of so many readings: the gateway meets a device in the middle of its life, or the
 * device gives out other numbers. What lies between is not counted at all.
 */
const GAP_MAX = 1_000_000;

const ranges = z.array(z.tuple([z.int(), z.int()]));
const belowSchema = z.object({ taken: z.int(), dropped: z.int(), stored: z.int(), rejected: z.int() });

/** What is known of numbers at or below the floor, which are only counted any more. */
type Below = z.infer<typeof belowSchema>;
const NOTHING_BELOW: Below = { taken: 0, dropped: 0, stored: 0, rejected: 0 };

/** What became of the numbers of one life, as gateways tell each other: nothing in it is still to be done by anybody. */
export const bootFatesSchema = z.object({
  boot: z.string(),
  floor: z.int().min(0),
  skipped: z.int().min(0),
  below: belowSchema,
  run: runMarksSchema.optional(),
  stored: ranges.max(4 * RANGES_MAX),
  rejected: ranges.max(4 * RANGES_MAX),
  dropped: ranges.max(4 * RANGES_MAX),
});
export type BootFates = z.infer<typeof bootFatesSchema>;

/** `stored` and what follows is missing in what an earlier version saved; then it follows from what is still in the buffer. */
export const bootSnapshotSchema = z.object({
  boot: z.string(),
  taken: ranges,
  dropped: ranges,
  floor: z.int().default(0),
  takenBelow: z.int().default(0),
  droppedBelow: z.int().default(0),
  skipped: z.int().default(0),
  stored: ranges.optional(),
  rejected: ranges.default([]),
  buffered: ranges.default([]),
  storedBelow: z.int().default(0),
  rejectedBelow: z.int().default(0),
  bufferedBelow: z.int().default(0),
  run: runMarksSchema.optional(),
});
export type BootSnapshot = z.infer<typeof bootSnapshotSchema>;

export interface BootCount {
  sent: number;
  taken: number;
  dropped: number;
  missing: number;
  stored: number;
  rejected: number;
  buffered: number;
}

/**
 * The numbers of one life of one device: which were taken, which were declared dropped, and what became of those taken.
 *
 * `taken`, `stored`, `rejected` and `buffered` are each noted where it happens, and none follows from the others; so what was
 * taken and is in none of the three is lost. Sets, and not counts, because two gateways may write the same reading: what
 * another gateway has stored is united with what this one has.
 */
export class BootDedupIndex {
  readonly run = new SequenceRun();
  #taken = new IntervalSet();
  #dropped = new IntervalSet();
  #stored = new IntervalSet();
  #rejected = new IntervalSet();
  /** In the buffer of this gateway, and not yet settled by it. */
  #buffered = new IntervalSet();
  /** Numbers up to here are only counted any more: the oldest holes are given up at the bound, as missing. */
  #floor = 0;
  #below: Below = { ...NOTHING_BELOW };
  #bufferedBelow = 0;
  /** Numbers below the floor that were jumped over. */
  #skipped = 0;

  has(seq: number): boolean {
    return this.#taken.has(seq);
  }

  /** Whether there is nothing to do about the number any more; also when it is too old to tell. */
  isSettled(seq: number): boolean {
    return seq <= this.#floor || this.#stored.has(seq) || this.#rejected.has(seq) || this.#dropped.has(seq);
  }

  /** False when the number was taken before, or is too old to tell. A new one is in the buffer from now on. */
  take(seq: number): boolean {
    if (seq <= this.#floor) return false;
    if (seq - this.#max() > GAP_MAX) this.#jumpTo(seq);
    const isNew = this.#taken.add(seq);
    if (isNew) this.#buffered.add(seq);
    this.#keepBounds();
    return isNew;
  }

  /** The number is (still) in the buffer; for what is counted again after damage. */
  noteBuffered(seq: number): void {
    if (seq > this.#floor) this.#buffered.add(seq);
    else this.#bufferedBelow++;
  }

  /** The buffer does not hold anything (any more), whatever should be in it. */
  noteDrained(): void {
    this.#buffered = new IntervalSet();
    this.#bufferedBelow = 0;
  }

  /** The store has it, or has refused it for good. */
  settle(seq: number, fate: 'stored' | 'rejected'): void {
    if (seq <= this.#floor) {
      if (this.#bufferedBelow === 0) return;
      this.#bufferedBelow--;
      this.#below[fate]++;
      return;
    }
    this.#buffered.delete(seq);
    (fate === 'stored' ? this.#stored : this.#rejected).add(seq);
    this.#keepBounds();
  }

  /** It was taken and is given up at a bound of the buffer: it counts as dropped. False when somebody has settled it before. */
  giveUp(seq: number): boolean {
    if (seq <= this.#floor) {
      if (this.#bufferedBelow === 0) return false;
      this.#bufferedBelow--;
      this.#below.taken--;
      this.#below.dropped++;
      return true;
    }
    if (!this.#buffered.delete(seq) || this.#stored.has(seq) || this.#rejected.has(seq)) return false;
    this.#taken.delete(seq);
    this.#dropped.add(seq);
    this.#keepBounds();
    return true;
  }

  declareDropped(fromSeq: number, toSeq: number): void {
    const from = Math.max(fromSeq, this.#floor + 1);
    if (from > toSeq) return;
    if (from - this.#max() > GAP_MAX) this.#jumpTo(from);
    this.#dropped.addRange(from, toSeq);
    this.#keepBounds();
  }

  /** Declares every missing or lost number dropped. One that still arrives counts as taken. */
  writeOff(): void {
    this.declareDropped(1, this.#max());
    this.#taken = new IntervalSet(this.#stored.ranges);
    for (const [from, to] of [...this.#rejected.ranges, ...this.#buffered.ranges]) this.#taken.addRange(from, to);
    this.#below.taken = this.#below.stored + this.#below.rejected + this.#bufferedBelow;
    this.#below.dropped = this.#floor - this.#skipped - this.#below.taken;
  }

  count(): BootCount {
    const sent = this.#max() - this.#skipped;
    const taken = this.#below.taken + this.#taken.size;
    // A reading that was declared dropped and came all the same counts as taken.
    let dropped = this.#below.dropped;
    for (const [from, to] of this.#dropped.ranges) dropped += this.#taken.missingIn(from, to);
    return {
      sent,
      taken,
      dropped,
      missing: sent - taken - dropped,
      stored: this.#below.stored + this.#stored.size,
      rejected: this.#below.rejected + outside(this.#rejected, [this.#stored]),
      // What another gateway has stored meanwhile waits here for nothing.
      buffered: this.#bufferedBelow + outside(this.#buffered, [this.#stored, this.#rejected]),
    };
  }

  /** Whether numbers up to the floor still wait in the buffer: to tell of the floor would be to say that they are stored. */
  get isOpenBelow(): boolean {
    return this.#bufferedBelow > 0;
  }

  fates(boot: string): BootFates {
    const { dropped, stored, rejected } = this.#below;
    // What is still to be settled here is told once it is.
    const below = { taken: stored + rejected, dropped, stored, rejected };
    return {
      boot,
      floor: this.#floor,
      skipped: this.#skipped,
      below,
      run: this.run.marks,
      stored: copy(this.#stored),
      rejected: copy(this.#rejected),
      dropped: copy(this.#dropped),
    };
  }

  /** Takes over what another gateway knows. What it has stored counts as taken, whoever took it. */
  merge(fates: BootFates): void {
    this.run.merge(fates.run);
    if (fates.floor >= this.#floor) this.#raiseFloor(fates.floor, fates);
    const above = ([from, to]: readonly [number, number]): boolean => to > this.#floor && from <= to;
    for (const fate of ['stored', 'rejected'] as const) {
      for (const [from, to] of fates[fate].filter(above)) {
        const first = Math.max(from, this.#floor + 1);
        if (first - this.#max() > GAP_MAX) this.#jumpTo(first);
        (fate === 'stored' ? this.#stored : this.#rejected).addRange(first, to);
        this.#taken.addRange(first, to);
      }
    }
    for (const [from, to] of fates.dropped.filter(above)) this.declareDropped(from, to);
    this.#keepBounds();
  }

  snapshot(boot: string): BootSnapshot {
    const { taken, dropped, stored, rejected } = this.#below;
    return {
      boot,
      taken: copy(this.#taken),
      dropped: copy(this.#dropped),
      floor: this.#floor,
      takenBelow: taken,
      droppedBelow: dropped,
      skipped: this.#skipped,
      run: this.run.marks,
      stored: copy(this.#stored),
      rejected: copy(this.#rejected),
      buffered: copy(this.#buffered),
      storedBelow: stored,
      rejectedBelow: rejected,
      bufferedBelow: this.#bufferedBelow,
    };
  }

  /** Where the snapshot does not tell what was stored, all that was taken is, until it is found in the buffer. */
  static restore(snapshot: BootSnapshot): BootDedupIndex {
    const dedupIndex = new BootDedupIndex();
    const isOld = snapshot.stored === undefined;
    dedupIndex.#taken = new IntervalSet(snapshot.taken);
    dedupIndex.#dropped = new IntervalSet(snapshot.dropped);
    dedupIndex.#stored = new IntervalSet(snapshot.stored ?? snapshot.taken);
    dedupIndex.#rejected = new IntervalSet(snapshot.rejected);
    dedupIndex.#buffered = new IntervalSet(snapshot.buffered);
    dedupIndex.#floor = snapshot.floor;
    dedupIndex.#below = {
      taken: snapshot.takenBelow,
      dropped: snapshot.droppedBelow,
      stored: isOld ? snapshot.takenBelow : snapshot.storedBelow,
      rejected: snapshot.rejectedBelow,
    };
    dedupIndex.#bufferedBelow = snapshot.bufferedBelow;
    dedupIndex.run.merge(snapshot.run);
    dedupIndex.#skipped = snapshot.skipped;
    return dedupIndex;
  }

  /** For a snapshot that did not tell what was stored: this was not. */
  unsettle(seq: number): void {
    this.#stored.delete(seq);
    this.noteBuffered(seq);
  }

  #max(): number {
    return Math.max(this.#floor, this.#taken.max, this.#dropped.max);
  }

  /** Closes the books on everything before, and goes on with seq. */
  #jumpTo(seq: number): void {
    this.#raiseFloor(seq - 1);
  }

  /** Of many ranges the lowest are given up, and the numbers in them only counted from there on. */
  #keepBounds(): void {
    for (const set of [this.#taken, this.#dropped, this.#stored, this.#rejected]) {
      if (set.ranges.length > RANGES_MAX) this.#raiseFloor((set.ranges[0] as readonly [number, number])[1]);
    }
  }

  /** Numbers up to `floor` are counted, no more. Of two counts of them that of who has seen more is believed. */
  #raiseFloor(floor: number, other?: Pick<BootFates, 'below' | 'skipped'>): void {
    const max = this.#max();
    while ((this.#dropped.ranges[0]?.[0] ?? Number.POSITIVE_INFINITY) <= floor) this.#foldLowestDropped(floor);
    const rejectedOnly = outside(this.#rejected, [this.#stored]) - outsideAbove(this.#rejected, this.#stored, floor);
    this.#rejected.cut(floor);
    this.#below.rejected += rejectedOnly;
    this.#below.stored += this.#stored.cut(floor);
    this.#below.taken += this.#taken.cut(floor);
    this.#bufferedBelow += this.#buffered.cut(floor);
    this.#skipped += Math.max(0, floor - max);
    const isRaised = floor > this.#floor;
    this.#floor = floor;
    if (other === undefined || other.below.taken < this.#below.taken) return;
    if (!isRaised && other.below.taken === this.#below.taken) return;
    this.#below = { ...other.below };
    this.#skipped = other.skipped;
    this.#bufferedBelow = 0;
  }

  /** Its numbers, up to `floor`, are counted from here on, and not known one by one any more. */
  #foldLowestDropped(floor: number): void {
    const lowest = this.#dropped.shiftLowest();
    if (lowest === undefined) return;
    const [from, to] = lowest;
    const end = Math.min(to, floor);
    this.#below.dropped += this.#taken.missingIn(from, end);
    if (end < to) this.#dropped.addRange(end + 1, to);
  }
}

function copy(set: IntervalSet): [number, number][] {
  return set.ranges.map(([from, to]) => [from, to]);
}

/** How many numbers of the set are in none of the others, which have none in common. */
function outside(set: IntervalSet, others: readonly IntervalSet[]): number {
  let count = set.size;
  for (const [from, to] of set.ranges) {
    for (const other of others) count -= to - from + 1 - other.missingIn(from, to);
  }
  return count;
}

/** How many numbers of the set above the floor are not in the other. */
function outsideAbove(set: IntervalSet, other: IntervalSet, floor: number): number {
  let count = 0;
  for (const [from, to] of set.ranges) if (to > floor) count += other.missingIn(Math.max(from, floor + 1), to);
  return count;
}
