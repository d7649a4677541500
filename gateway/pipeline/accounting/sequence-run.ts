import { z } from 'zod';
import { fnv1a, type StampedReading, TIME_QUALITIES } from '../../../core/protocol/index.ts';
import { IntervalSet } from './interval-set.ts';

const quality = z.enum(TIME_QUALITIES);
export const runMarksSchema = z.object({
  /** The lowest `seq`, with its fingerprint. */
  first: z.tuple([z.int(), z.number(), quality]),
  /** The highest timestamp. */
  newest: z.tuple([z.number(), quality]),
  hasRestarted: z.literal(true).optional(),
});
export type RunMarks = z.infer<typeof runMarksSchema>;

const SEEN_RANGES_MAX = 64;
const EARLY_MAX = 64;

/** Detects a `seq` that starts over under the same `boot`, as with firmware whose `boot` is a constant. */
export class SequenceRun {
  /** Checkpointed and shared with the standby. */
  marks: RunMarks | undefined;
  /** Numbers that this process has decoded since it took the shard. */
  readonly seen = new IntervalSet();
  /** Fingerprints of the first readings without a timestamp, in case the very first repeats its values. */
  #early: Map<number, number> | undefined;

  note(reading: StampedReading, seq: number): void {
    const { tsMs, timeQuality } = reading;
    this.marks ??= { first: [seq, fingerprintOf(reading), timeQuality], newest: [tsMs, timeQuality] };
    const { first, newest } = this.marks;
    if (seq < first[0]) this.marks.first = [seq, fingerprintOf(reading), timeQuality];
    if (tsMs > newest[0]) this.marks.newest = [tsMs, timeQuality];
    if (timeQuality !== 'none') return;
    this.#early ??= new Map();
    if (this.#early.size < EARLY_MAX) this.#early.set(seq, fingerprintOf(reading));
  }

  noteSeen(seq: number): void {
    this.seen.add(seq);
    if (this.seen.ranges.length > SEEN_RANGES_MAX) this.seen.shiftLowest();
  }

  noteRestart(reading: StampedReading, seq: number): void {
    this.note(reading, seq);
    (this.marks as RunMarks).hasRestarted = true;
  }

  /** Whether a reading with a known number is a different reading. A retry may have a new timestamp only with a better `tq`. */
  isRestart(reading: StampedReading, seq: number): boolean {
    if (this.marks === undefined) return false;
    const { first, newest, hasRestarted } = this.marks;
    const { tsMs, timeQuality } = reading;
    if (hasRestarted) return true;
    if (seq === first[0] && timeQuality === first[2]) return fingerprintOf(reading) !== first[1];
    if (timeQuality === 'none')
      return this.#early?.has(seq) === true && this.#early.get(seq) !== fingerprintOf(reading);
    const isCorrected = TIME_QUALITIES.indexOf(timeQuality) < TIME_QUALITIES.indexOf(newest[1]);
    return tsMs > newest[0] && !isCorrected;
  }

  merge(other: RunMarks | undefined): void {
    if (other === undefined) return;
    this.marks ??= { ...other };
    if (other.first[0] < this.marks.first[0]) this.marks.first = other.first;
    if (other.newest[0] > this.marks.newest[0]) this.marks.newest = other.newest;
    if (other.hasRestarted) this.marks.hasRestarted = true;
  }
}

/** The device's timestamp, or a hash of the values if it sent none. */
export function fingerprintOf({ tsMs, timeQuality, metrics }: StampedReading): number {
  return timeQuality === 'none' ? fnv1a(JSON.stringify(Object.entries(metrics).sort())) : tsMs;
}
