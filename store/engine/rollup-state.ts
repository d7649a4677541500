import { bucketStart, inBuckets, minus, type Span, union } from '../../core/base/time/index.ts';

/** The most verified time spans kept. Beyond this, the shortest is dropped and queries read its raw readings. */
const VERIFIED_MAX = 1_024;
/** Changed buckets are buffered up to this many, then folded into spans. */
const NOTED_MAX = 4_096;

export interface StoredRollups {
  verified: Span[];
  pending: Span[];
}

/**
 * The time spans in which one rollup level matches the raw readings. The store verifies this itself (rollups/), and invalidates a
 * span when either side changes.
 */
export class RollupState {
  readonly bucketMs: number;
  #verified: Span[];
  /** Time spans whose rollups are written but not yet compared with the raw readings. */
  #pending: Span[];
  #isChanged = false;
  #checking: Span | undefined;
  /** Spans that changed during the current check. */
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

  /** Writes with timestamps from this time on need not be tracked, since no rollup there is verified or being checked. */
  get watchedUntilMs(): number {
    return Math.max(
      this.#verified.at(-1)?.[1] ?? Number.NEGATIVE_INFINITY,
      this.#checking?.[1] ?? Number.NEGATIVE_INFINITY,
    );
  }

  /** Records a written reading. This is a hot path, so repeats within a bucket return early. */
  noteMeasured(atMs: number): void {
    const startMs = bucketStart(atMs, this.bucketMs);
    if (startMs === this.#lastMeasured) return;
    this.#lastMeasured = startMs;
    this.#note(this.#measured, startMs);
  }

  noteRolledUp(atMs: number): void {
    this.#note(this.#rolledUp, bucketStart(atMs, this.bucketMs));
  }

  /** Moves a span from verified back to pending, after a deletion or a retention change. */
  invalidate(span: Span): void {
    this.#fold();
    const buckets = inBuckets([span], this.bucketMs);
    const kept = minus(this.#verified, buckets);
    this.#change(kept, union(this.#pending, minus(this.#verified, kept)));
    this.#meanwhile = union(this.#meanwhile, buckets);
  }

  /** Removes a span from `pending` and tracks changes to it until endCheck. */
  beginCheck(span: Span): void {
    this.#fold();
    this.#checking = span;
    this.#meanwhile = [];
    this.#pending = minus(this.#pending, [span]);
  }

  /** Marks the matching spans as verified, except where they changed during the check. */
  endCheck(right: readonly Span[]): void {
    this.#fold();
    this.#checking = undefined;
    const found = minus(right, this.#meanwhile);
    this.#change(union(this.#verified, found, Number.POSITIVE_INFINITY), this.#pending);
  }

  /** Discards the running comparison of rollups with raw readings, and queues its time span to be compared again. */
  restartCheck(): void {
    if (this.#checking !== undefined) this.invalidate(this.#checking);
    this.abandonCheck();
  }

  abandonCheck(): void {
    if (this.#checking !== undefined) this.#pending = union(this.#pending, [this.#checking]);
    this.#checking = undefined;
  }

  /** The state to persist, or undefined if unchanged. A span being checked is saved as pending. */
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
