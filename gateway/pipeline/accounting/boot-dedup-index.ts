import { z } from 'zod';
import { IntervalSet } from './interval-set.ts';
import { runMarksSchema, SequenceRun } from './sequence-run.ts';

/** Limit on the sequence number ranges kept per device boot, so that a device that keeps skipping numbers cannot exhaust memory. */
const RANGES_MAX = 64;

/** A larger jump in sequence numbers is not counted as a gap: the gateway joined mid-boot, or the device changed its numbering. */
const GAP_MAX = 1_000_000;

const ranges = z.array(z.tuple([z.int(), z.int()]));
const belowSchema = z.object({ taken: z.int(), dropped: z.int(), stored: z.int(), rejected: z.int() });

/** Counts for the sequence numbers at or below `floor`, which are no longer tracked individually. */
type Below = z.infer<typeof belowSchema>;
const NOTHING_BELOW: Below = { taken: 0, dropped: 0, stored: 0, rejected: 0 };

/** The final outcomes (stored, rejected, dropped) of one device boot's sequence numbers, as exchanged between gateways. */
export const bootFatesSchema = z.object({
  boot: z.string(),
  floor: z.int().min(0),
  skipped: z.int().min(0),
  below: belowSchema,
  run: runMarksSchema.optional(),
  stored: ranges.max(4 * RANGES_MAX),
  rejected: ranges.max(4 * RANGES_MAX),
  dropped: ranges.max(4 * RANGES_MAX),
  plain: ranges.max(4 * RANGES_MAX).optional(),
});
export type BootFates = z.infer<typeof bootFatesSchema>;

/**
 * Timing used after a restore with an external store, to decide whether a device has rebooted since. `newestMs` is the time of its newest
 * stored reading. `stepMs` is its median reporting interval, set only if its boot id is unknown.
 */
const restoredSchema = z.object({ newestMs: z.number().optional(), stepMs: z.number().optional() });
export type Restored = z.infer<typeof restoredSchema>;

/** A device boot's checkpointed state. */
export const bootSnapshotSchema = z.object({
  boot: z.string(),
  taken: ranges,
  dropped: ranges,
  floor: z.int(),
  takenBelow: z.int(),
  droppedBelow: z.int(),
  skipped: z.int(),
  stored: ranges,
  plain: ranges.optional(),
  rejected: ranges,
  buffered: ranges,
  storedBelow: z.int(),
  rejectedBelow: z.int(),
  bufferedBelow: z.int(),
  run: runMarksSchema.optional(),
  restored: restoredSchema.optional(),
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
 * Tracks the sequence numbers of one boot of one device. `taken` (received), `stored`, `rejected` and `buffered` are recorded
 * independently, so a taken number in none of the other three is lost. They are sets rather than counts, because two gateways may
 * store the same reading.
 */
export class BootDedupIndex {
  readonly run = new SequenceRun();
  /** Set if the full index may have evicted this device earlier. Sequence numbers below the first one seen then do not count as missing. */
  mayResume = false;
  restored: Restored | undefined;
  #taken = new IntervalSet();
  #dropped = new IntervalSet();
  #stored = new IntervalSet();
  #rejected = new IntervalSet();
  /** Sequence numbers in this gateway's buffer that no store has accepted or rejected yet. */
  #buffered = new IntervalSet();
  /** Sequence numbers up to here are only counted, not tracked. It rises when RANGES_MAX is hit; gaps below it stay missing. */
  #floor = 0;
  #below: Below = { ...NOTHING_BELOW };
  #bufferedBelow = 0;
  /**
   * How many sequence numbers up to `#floor` do not count as sent: those in a jump larger than GAP_MAX, and those that were in `#plain`.
   */
  #skipped = 0;
  /**
   * Sequence numbers that are tracked only so that they do not count as missing: those restored from a backup, and those received since the
   * device was renamed. Their readings are counted by position in the broker's feed, not by this index.
   */
  #plain: IntervalSet | undefined;

  /**
   * Records a renamed device's `seq` as received or, with `droppedUpTo`, that range as dropped. The first call after a restart or failover
   * also marks the gap before `seq` as received, since a checkpoint may lack the sequence numbers of a renamed device.
   */
  noteRenamed(seq: number, droppedUpTo?: number): void {
    if (this.run.seen.size === 0 || seq - this.#max() > GAP_MAX) this.#addPlain(this.#max() + 1, seq - 1);
    this.run.noteSeen(seq);
    if (droppedUpTo === undefined) this.#addPlain(seq, seq);
    else this.declareDropped(seq, droppedUpTo);
  }

  /** Marks the sequence numbers in a backup as received, and those before its first range too. `ranges` must ascend. */
  noteRestored(ranges: IntervalSet['ranges'], timing: Restored = {}): void {
    for (const [from, to] of ranges.slice(-RANGES_MAX))
      this.#addPlain(this.#max() === 0 || this.#isJump(from) ? 1 : from, to);
    this.restored = timing;
  }

  /**
   * Whether a reading belongs to this boot, which was restored from a backup. It does if it is a resend of a restored reading, or if it was
   * taken too soon for a rebooted device to have counted up to `seq`.
   */
  isContinuedBy(seq: number, tsMs = Number.POSITIVE_INFINITY): boolean {
    const { newestMs, stepMs } = this.restored ?? {};
    if (newestMs === undefined || this.hasTaken) return false;
    if (seq <= this.#max()) return seq > 1 && tsMs <= newestMs;
    // Use the time since the newest restored reading to guess whether the device has rebooted. Without a reboot, it reaches `seq` after
    // `seq - max` reporting intervals (`stepMs`); counting from 1 again takes `seq` intervals. The threshold is about halfway between.
    return stepMs === undefined || tsMs - newestMs < (seq - 1 - this.#max() / 2) * stepMs;
  }

  get hasTaken(): boolean {
    return this.#taken.size > 0;
  }

  #addPlain(from: number, to: number): void {
    if (to <= this.#floor || to < from) return;
    this.#plain ??= new IntervalSet();
    this.#plain.addRange(Math.max(from, this.#floor + 1), to);
    this.#keepBounds();
  }

  #received(): IntervalSet {
    if (this.#plain === undefined) return this.#taken;
    const received = new IntervalSet(copy(this.#taken));
    for (const [from, to] of this.#plain.ranges) received.addRange(from, to);
    return received;
  }

  has(seq: number): boolean {
    return this.#taken.has(seq);
  }

  /** Whether the sequence number was stored, rejected or dropped. Also true for a number too old to be tracked individually. */
  isSettled(seq: number): boolean {
    return seq <= this.#floor || this.#stored.has(seq) || this.#rejected.has(seq) || this.#dropped.has(seq);
  }

  /** Marks a new sequence number as received and buffered. False for a duplicate, or a number too old to be tracked individually. */
  take(seq: number): boolean {
    if (seq <= this.#floor) return false;
    if (this.#isJump(seq)) this.#jumpTo(seq);
    const isNew = this.#taken.add(seq);
    if (isNew) this.#buffered.add(seq);
    this.#keepBounds();
    return isNew;
  }

  /** Marks a sequence number as buffered. Used when the buffer is recounted after disk damage. */
  noteBuffered(seq: number): void {
    if (seq > this.#floor) this.#buffered.add(seq);
    else this.#bufferedBelow++;
  }

  /** Call when the buffer is empty; numbers still marked as buffered are lost. */
  noteDrained(): void {
    this.#buffered = new IntervalSet();
    this.#bufferedBelow = 0;
  }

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

  /** Counts a reading as dropped at a buffer limit. False if it is no longer buffered, or was already stored or rejected. */
  drop(seq: number): boolean {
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
    if (this.#isJump(from)) this.#jumpTo(from);
    this.#dropped.addRange(from, toSeq);
    this.#keepBounds();
  }

  /** Counts every missing or lost sequence number as dropped. If its reading still arrives, it counts as received again. */
  writeOff(): void {
    this.declareDropped(1, this.#max());
    this.#taken = new IntervalSet(this.#stored.ranges);
    for (const [from, to] of [...this.#rejected.ranges, ...this.#buffered.ranges]) this.#taken.addRange(from, to);
    this.#below.taken = this.#below.stored + this.#below.rejected + this.#bufferedBelow;
    this.#below.dropped = this.#floor - this.#skipped - this.#below.taken;
  }

  count(): BootCount {
    const received = this.#received();
    const sent = this.#max() - this.#skipped - (received.size - this.#taken.size);
    const taken = this.#below.taken + this.#taken.size;
    // A reading that was declared dropped but still arrived counts as received, not as dropped.
    let dropped = this.#below.dropped;
    for (const [from, to] of this.#dropped.ranges) dropped += received.missingIn(from, to);
    return {
      sent,
      taken,
      dropped,
      missing: sent - taken - dropped,
      stored: this.#below.stored + this.#stored.size,
      rejected: this.#below.rejected + outside(this.#rejected, [this.#stored]),
      // Excludes readings that another gateway has meanwhile stored or had rejected.
      buffered: this.#bufferedBelow + outside(this.#buffered, [this.#stored, this.#rejected]),
    };
  }

  /**
   * Whether readings at or below `#floor` are still buffered. If so, this index is not sent to peers, which would assume they are
   * stored.
   */
  get isOpenBelow(): boolean {
    return this.#bufferedBelow > 0;
  }

  fates(boot: string): BootFates {
    const { dropped, stored, rejected } = this.#below;
    // Leaves buffered readings out of the received count: other gateways learn of a reading only once it is stored or rejected.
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
      plain: this.#plain && copy(this.#plain),
    };
  }

  /** Merges another gateway's stored, rejected and dropped sequence numbers. The stored and rejected ones also count as received. */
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
    for (const [from, to] of fates.plain ?? []) this.#addPlain(from, to);
    for (const [from, to] of fates.dropped.filter(above)) this.declareDropped(from, to);
    this.#keepBounds();
  }

  get isBuffering(): boolean {
    return this.#buffered.size + this.#bufferedBelow > 0;
  }

  snapshot(boot: string): BootSnapshot {
    const { taken, dropped, stored, rejected } = this.#below;
    return {
      boot,
      taken: copy(this.#taken),
      dropped: copy(this.#dropped),
      plain: this.#plain && copy(this.#plain),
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
      restored: this.restored,
    };
  }

  static restore(snapshot: BootSnapshot): BootDedupIndex {
    const dedupIndex = new BootDedupIndex();
    dedupIndex.#taken = new IntervalSet(snapshot.taken);
    dedupIndex.#dropped = new IntervalSet(snapshot.dropped);
    dedupIndex.#stored = new IntervalSet(snapshot.stored);
    dedupIndex.#rejected = new IntervalSet(snapshot.rejected);
    dedupIndex.#buffered = new IntervalSet(snapshot.buffered);
    dedupIndex.#plain = snapshot.plain && new IntervalSet(snapshot.plain);
    dedupIndex.#floor = snapshot.floor;
    dedupIndex.#below = {
      taken: snapshot.takenBelow,
      dropped: snapshot.droppedBelow,
      stored: snapshot.storedBelow,
      rejected: snapshot.rejectedBelow,
    };
    dedupIndex.#bufferedBelow = snapshot.bufferedBelow;
    dedupIndex.run.merge(snapshot.run);
    dedupIndex.#skipped = snapshot.skipped;
    dedupIndex.restored = snapshot.restored;
    return dedupIndex;
  }

  #max(): number {
    return Math.max(this.#floor, this.#taken.max, this.#dropped.max, this.#plain?.max ?? 0);
  }

  #isJump(seq: number): boolean {
    return seq - this.#max() > (this.mayResume && this.#taken.size + this.#below.taken === 0 ? 1 : GAP_MAX);
  }

  #jumpTo(seq: number): void {
    this.#raiseFloor(seq - 1);
  }

  #keepBounds(): void {
    for (const set of [this.#taken, this.#dropped, this.#stored, this.#rejected, this.#plain]) {
      if (set && set.ranges.length > RANGES_MAX) this.#raiseFloor((set.ranges[0] as readonly [number, number])[1]);
    }
  }

  /** Replaces the sequence numbers up to `floor` by counts. If another gateway's counts are given, the more complete ones win. */
  #raiseFloor(floor: number, other?: Pick<BootFates, 'below' | 'skipped'>): void {
    const max = this.#max();
    while ((this.#dropped.ranges[0]?.[0] ?? Number.POSITIVE_INFINITY) <= floor) this.#foldLowestDropped(floor);
    const rejectedOnly = outside(this.#rejected, [this.#stored]) - outsideAbove(this.#rejected, this.#stored, floor);
    this.#rejected.cut(floor);
    this.#below.rejected += rejectedOnly;
    this.#below.stored += this.#stored.cut(floor);
    const plainOnly = this.#received().size - this.#taken.size;
    this.#below.taken += this.#taken.cut(floor);
    this.#plain?.cut(floor);
    this.#skipped += plainOnly - (this.#received().size - this.#taken.size);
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

  #foldLowestDropped(floor: number): void {
    const lowest = this.#dropped.shiftLowest();
    if (lowest === undefined) return;
    const [from, to] = lowest;
    const end = Math.min(to, floor);
    this.#below.dropped += this.#received().missingIn(from, end);
    if (end < to) this.#dropped.addRange(end + 1, to);
  }
}

function copy(set: IntervalSet): [number, number][] {
  return set.ranges.map(([from, to]) => [from, to]);
}

/** Counts the numbers in `set` that are in none of `others`, which must be disjoint. */
function outside(set: IntervalSet, others: readonly IntervalSet[]): number {
  let count = set.size;
  for (const [from, to] of set.ranges) {
    for (const other of others) count -= to - from + 1 - other.missingIn(from, to);
  }
  return count;
}

function outsideAbove(set: IntervalSet, other: IntervalSet, floor: number): number {
  let count = 0;
  for (const [from, to] of set.ranges) if (to > floor) count += other.missingIn(Math.max(from, floor + 1), to);
  return count;
}
