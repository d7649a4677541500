import { z } from 'zod';
import { fnv1a, type StampedReading, TIME_QUALITIES, type TimeQuality } from '../../../core/protocol/index.ts';
import { IntervalSet } from './interval-set.ts';

const quality = z.enum(TIME_QUALITIES);
export const runMarksSchema = z.object({
  /** The lowest `seq` seen, with its reading's fingerprint and time quality. */
  first: z.tuple([z.int(), z.number(), quality]),
  /** The highest timestamp seen, with its time quality. */
  newest: z.tuple([z.number(), quality]),
  hasRestarted: z.literal(true).optional(),
});
export type RunMarks = z.infer<typeof runMarksSchema>;

type Reading = Pick<StampedReading, 'tsMs' | 'timeQuality' | 'metrics'>;

const SEEN_RANGES_MAX = 64;
const EARLY_MAX = 64;

/** Detects a `seq` that starts over under the same `boot`, as with firmware whose `boot` is a constant. */
export class SequenceRun {
  #first: RunMarks['first'] | undefined;
  #newestMs = Number.NEGATIVE_INFINITY;
  #newestQuality: TimeQuality = 'none';
  #hasRestarted = false;
  /** The sequence numbers that this process has decoded since it took over the shard. */
  readonly seen = new IntervalSet();
  /** Fingerprints of the first few untimestamped readings, to detect a restart even if its first reading has the same values. */
  #early: Map<number, number> | undefined;

  /** The state needed to detect a restart of the numbering. It is checkpointed and shared with the standby gateway. */
  get marks(): RunMarks | undefined {
    if (this.#first === undefined) return undefined;
    const marks: RunMarks = { first: this.#first, newest: [this.#newestMs, this.#newestQuality] };
    if (this.#hasRestarted) marks.hasRestarted = true;
    return marks;
  }

  note(reading: Reading, seq: number): void {
    const { tsMs, timeQuality } = reading;
    if (this.#first === undefined || seq < this.#first[0]) this.#first = [seq, fingerprintOf(reading), timeQuality];
    this.#noteTime(tsMs, timeQuality);
    if (timeQuality !== 'none') return;
    this.#early ??= new Map();
    if (this.#early.size < EARLY_MAX) this.#early.set(seq, fingerprintOf(reading));
  }

  /** Records a sequence number as decoded by this process, and returns whether it is new. */
  noteSeen(seq: number): boolean {
    const isNew = this.seen.add(seq);
    if (this.seen.ranges.length > SEEN_RANGES_MAX) this.seen.shiftLowest();
    return isNew;
  }

  noteRestart(reading: Reading, seq: number): void {
    this.note(reading, seq);
    this.#hasRestarted = true;
  }

  /** Whether a repeated `seq` belongs to a different reading. A retry may change its timestamp only with a better time quality. */
  isRestart(reading: Reading, seq: number): boolean {
    const { marks } = this;
    if (marks === undefined) return false;
    const { first, newest, hasRestarted } = marks;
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
    if (this.#first === undefined || other.first[0] < this.#first[0]) this.#first = other.first;
    this.#noteTime(...other.newest);
    if (other.hasRestarted) this.#hasRestarted = true;
  }

  #noteTime(tsMs: number, quality: TimeQuality): void {
    if (tsMs <= this.#newestMs) return;
    this.#newestMs = tsMs;
    this.#newestQuality = quality;
  }
}

/** Identifies a reading by the device's timestamp, or by a hash of its values if the device sent no timestamp. */
export function fingerprintOf(reading: Reading): number {
  return reading.timeQuality === 'none' ? fnv1a(JSON.stringify(Object.entries(reading.metrics).sort())) : reading.tsMs;
}
