import { bucketStart, inBuckets, minus, type Span, union } from '../../core/time/index.ts';

/** Beyond it the shortest span is forgotten: its readings are read as they are. */
const VERIFIED_MAX = 1_024;
/** Buckets that are noted before they become spans. */
const NOTED_MAX = 4_096;

export interface StoredRollups {
  verified: Span[];
  pending: Span[];
}

/**
 * For which times the points of a level of rollups are what the readings come to. The store does not take anybody's word for it: it compares them itself
 * (rollups/), and notes from then on where either has changed.
 */
export class RollupState {
  readonly bucketMs: number;
  #verified: Span[];
  /** Written and not compared yet. */
  #pending: Span[];
  /** Whether something changed since it was stored. */
  #isChanged = false;
  #checking: Span | undefined;
  /** What changed while it was compared. */
  #meanwhile: Span[] = [];
  readonly #measured = new Set<number>();
  readonly #rolledUp = new Set<number>();
  #lastMeasured = Number.NaN;

  constructor(bucketMs: number, { verified, pending }: StoredRollups = { verified: [], pending: [] }) {
    this.bucketMs = bucketMs;
    this.#verified = verified;
    this.#pending = pending;
  }

  get verified(): readonly Span[] {
    this.#fold();
    return this.#verified;
  }

  get pending(): readonly Span[] {
    this.#fold();
    return this.#pending;
  }

  /** Readings that come from then on, ms, need not be told of. */
  get watchedUntilMs(): number {
    return Math.max(
      this.#verified.at(-1)?.[1] ?? Number.NEGATIVE_INFINITY,
      this.#checking?.[1] ?? Number.NEGATIVE_INFINITY,
    );
  }

  /** A reading of that time was written. Called for each, so it costs little for those of one bucket. */
  noteMeasured(atMs: number): void {
    const startMs = bucketStart(atMs, this.bucketMs);
    if (startMs === this.#lastMeasured) return;
    this.#lastMeasured = startMs;
    this.#note(this.#measured, startMs);
  }

  /** The point of a bucket was written. */
  noteRolledUp(atMs: number): void {
    this.#note(this.#rolledUp, bucketStart(atMs, this.bucketMs));
  }

  /** Something was deleted or is kept for another time: what was compared has to be compared again. */
  doubt(span: Span): void {
    this.#fold();
    const buckets = inBuckets([span], this.bucketMs);
    const kept = minus(this.#verified, buckets);
    this.#change(kept, union(this.#pending, minus(this.#verified, kept)));
    this.#meanwhile = union(this.#meanwhile, buckets);
  }

  /** Takes a span off what is pending. Until endCheck, whatever changes in it counts. */
  beginCheck(span: Span): void {
    this.#fold();
    this.#checking = span;
    this.#meanwhile = [];
    this.#pending = minus(this.#pending, [span]);
  }

  /** Tells of the times of the span whose points are right. */
  endCheck(right: readonly Span[]): void {
    this.#fold();
    this.#checking = undefined;
    const found = minus(right, this.#meanwhile);
    this.#change(union(this.#verified, found, Number.POSITIVE_INFINITY), this.#pending);
  }

  /** Puts the span back, for when it could not be compared. */
  abandonCheck(): void {
    if (this.#checking !== undefined) this.#pending = union(this.#pending, [this.#checking]);
    this.#checking = undefined;
  }

  /** What has to be stored, if something has changed since the last time. What is being compared is pending again after a crash. */
  takeChanged(): StoredRollups | undefined {
    this.#fold();
    if (!this.#isChanged) return undefined;
    this.#isChanged = false;
    return {
      verified: this.#verified,
      pending: this.#checking === undefined ? this.#pending : union(this.#pending, [this.#checking]),
    };
  }

  #note(noted: Set<number>, startMs: number): void {
    noted.add(startMs);
    if (noted.size >= NOTED_MAX) this.#fold();
  }

  #fold(): void {
    if (this.#measured.size === 0 && this.#rolledUp.size === 0) return;
    const rolledUp = this.#spansOf(this.#rolledUp);
    const changed = union(this.#spansOf(this.#measured), rolledUp, Number.POSITIVE_INFINITY);
    this.#measured.clear();
    this.#rolledUp.clear();
    this.#lastMeasured = Number.NaN;
    if (this.#checking !== undefined) this.#meanwhile = union(this.#meanwhile, changed);
    this.#change(minus(this.#verified, changed), union(this.#pending, rolledUp));
  }

  #change(verified: Span[], pending: Span[]): void {
    this.#verified = verified.length > VERIFIED_MAX ? longestOf(verified) : verified;
    this.#pending = pending;
    this.#isChanged = true;
  }

  #spansOf(starts: ReadonlySet<number>): Span[] {
    const spans = [...starts].map((startMs): Span => [startMs, startMs + this.bucketMs]);
    return union(spans, [], Number.POSITIVE_INFINITY);
  }
}

function longestOf(spans: readonly Span[]): Span[] {
  const longest = spans.toSorted((a, b) => b[1] - b[0] - (a[1] - a[0])).slice(0, VERIFIED_MAX);
  return longest.sort((a, b) => a[0] - b[0]);
}
