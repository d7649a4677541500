import { bucketStart, type Span, union } from '../../../core/time/index.ts';
import { MINUTE_MS } from './levels.ts';

/** Minutes that are gathered before they become spans. */
const RECENT_MAX = 4_096;

/**
 * The minutes of which this gateway has stored readings, until the site knows of them. They are saved together with how far the copying to the
 * store is: after a crash either a minute is still here, or its readings are written again and it comes back.
 */
export class TouchedMinutes {
  #spans: Span[];
  /** On their way to the site. */
  #leaving: Span[] = [];
  readonly #recent = new Set<number>();
  #last = Number.NaN;

  constructor(saved: readonly Span[] = []) {
    this.#spans = union(saved, []);
  }

  /** Called for each reading, so it costs next to nothing for those of one minute. */
  note(atMs: number): void {
    const startMs = bucketStart(atMs, MINUTE_MS);
    if (startMs === this.#last) return;
    this.#last = startMs;
    this.#recent.add(startMs);
    if (this.#recent.size >= RECENT_MAX) this.#fold();
  }

  /** All of them, to be saved. */
  snapshot(): Span[] {
    this.#fold();
    return union(this.#spans, this.#leaving);
  }

  /** Hands out those that had ended by then; `settle` says what became of them. */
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
