import { bucketStart, MINUTE_MS, type Span, union } from '../../../core/base/time/index.ts';

/** Minutes collected before they are merged into spans. */
const RECENT_MAX = 4_096;

/**
 * The minutes for which this gateway has stored readings, kept until they are reported to the leader for rollup. They are saved
 * with the gateway's progress in writing to the TSDB, so after a crash a minute is either still here or is added again when its
 * readings are rewritten.
 */
export class TouchedMinutes {
  #spans: Span[];
  /** Time spans whose report to the leader is in flight. They are put back if it fails. */
  #leaving: Span[] = [];
  readonly #recent = new Set<number>();
  #last = Number.NaN;
  #isNeeded = true;

  constructor(saved: readonly Span[] = []) {
    this.#spans = union(saved, []);
  }

  /** Marks the minute of a stored reading as needing a rollup. Called for every reading, so a repeated minute returns early. */
  note(atMs: number): void {
    if (!this.#isNeeded) return;
    const startMs = bucketStart(atMs, MINUTE_MS);
    if (startMs === this.#last) return;
    this.#last = startMs;
    this.#recent.add(startMs);
    if (this.#recent.size >= RECENT_MAX) this.#fold();
  }

  /** For a store that tracks its own changes. Minutes that nobody reports would stay in every checkpoint. */
  disable(): void {
    this.#isNeeded = false;
    this.#recent.clear();
    this.#spans = [];
  }

  /** All unreported spans, for saving. */
  snapshot(): Span[] {
    this.#fold();
    return union(this.#spans, this.#leaving);
  }

  /** Takes the minutes that ended by beforeMs. Call `settle` with whether reporting them succeeded. */
  takeEnded(beforeMs: number): Span[] {
    this.#fold();
    const endMs = bucketStart(beforeMs, MINUTE_MS);
    this.#leaving = this.#spans.flatMap(([from, to]): Span[] => (from < endMs ? [[from, Math.min(to, endMs)]] : []));
    this.#spans = this.#spans.flatMap(([from, to]): Span[] => (to > endMs ? [[Math.max(from, endMs), to]] : []));
    return this.#leaving;
  }

  settle(isKnown: boolean): void {
    if (!isKnown) this.#spans = union(this.#spans, this.#leaving);
    this.#leaving = [];
  }

  #fold(): void {
    const minutes = [...this.#recent].map((startMs): Span => [startMs, startMs + MINUTE_MS]);
    this.#recent.clear();
    this.#last = Number.NaN;
    if (minutes.length > 0) this.#spans = union(this.#spans, minutes);
  }
}
