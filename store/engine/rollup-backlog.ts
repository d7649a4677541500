import { ROLLUP_BUCKET_MS } from '../../core/protocol/index.ts';
import { bucketStart, inBuckets, type Span, union, without } from '../../core/time/index.ts';
import type { SiteTime } from './site-time.ts';

const MINUTE_MS = ROLLUP_BUCKET_MS['1m'];
/** Whole hours around every timestamp of 64 bits. */
export const ALL_TIME: Span = [-9_360_000_000_000, 9_360_000_000_000];
/** Minutes that are collected before they become spans. */
const NOTED_MAX = 1_024;

/** As the log and the catalogue hold it. */
export interface StoredBacklog {
  spans: Span[];
  time: SiteTime;
  /** Readings before it may have expired, also under a retention that has ended. */
  expiredBeforeMs?: number | undefined;
  /** Readings from `fromMs` on may have a wrong timestamp, and stay for `leftMs` of trusted time so that they can be moved. */
  hold?: { fromMs: number; leftMs: number } | undefined;
}

/**
 * The minutes of a database whose rollups may not match its readings. It starts as all time, so a store from before it existed
 * rolls up whatever it holds. Nothing in it expires.
 */
export class RollupBacklog {
  time: SiteTime = { disputedMs: 0 };
  hold: StoredBacklog['hold'];
  expiredBeforeMs = ALL_TIME[0];
  /** Set while the store writes rollups itself, which add nothing to do. */
  isWriting = false;
  #spans: Span[] = [ALL_TIME];
  /** Being rolled up. */
  #taken: Span[] = [];
  readonly #noted = new Set<number>();
  #lastNoted = Number.NaN;
  #stored: string | undefined;

  /** The earliest time that must not expire. */
  get keptFromMs(): number {
    this.#fold();
    return Math.min(...[this.#spans[0]?.[0], this.#taken[0]?.[0], this.hold?.fromMs].map((ms) => ms ?? ALL_TIME[1]));
  }

  /** Points from then on are in the backlog already. */
  get watchedUntilMs(): number {
    const [fromMs, toMs] = this.#spans.at(-1) ?? [0, 0];
    return toMs >= ALL_TIME[1] ? fromMs : ALL_TIME[1];
  }

  /** A point of that time was written. Called for each, so it costs little for those of one minute. */
  note(atMs: number): void {
    const startMs = bucketStart(atMs, MINUTE_MS);
    if (startMs === this.#lastNoted || this.isWriting) return;
    this.#lastNoted = startMs;
    if (this.#noted.add(startMs).size >= NOTED_MAX) this.#fold();
  }

  add(spans: readonly Span[]): void {
    this.#spans = union(this.#spans, inBuckets(spans, MINUTE_MS));
  }

  /** Hands out what lies before a minute's start. It stays in the backlog until `finish`, and what is written meanwhile stays longer. */
  take(untilMs: number): Span[] {
    this.#fold();
    this.#taken = without(this.#spans, [untilMs, Number.POSITIVE_INFINITY]);
    this.#spans = without(this.#spans, [Number.NEGATIVE_INFINITY, untilMs]);
    return this.#taken;
  }

  finish(undone: readonly Span[]): void {
    this.#taken = [];
    this.add(undone);
  }

  snapshot(): StoredBacklog {
    this.#fold();
    return {
      spans: union(this.#spans, this.#taken),
      time: this.time,
      hold: this.hold,
      expiredBeforeMs: this.expiredBeforeMs,
    };
  }

  /** The snapshot as JSON, unless it is the one that was taken last. */
  takeChanged(): string | undefined {
    const [before, now] = [this.#stored, JSON.stringify(this.snapshot())];
    this.#stored = now;
    return now === before ? undefined : now;
  }

  restore({ spans, time, hold, expiredBeforeMs = ALL_TIME[0] }: StoredBacklog): void {
    this.#fold();
    this.#spans = spans;
    this.time = time;
    this.hold = hold;
    this.expiredBeforeMs = expiredBeforeMs;
  }

  #fold(): void {
    if (this.#noted.size === 0) return;
    const minutes = [...this.#noted].map((startMs): Span => [startMs, startMs + MINUTE_MS]);
    this.#noted.clear();
    this.#lastNoted = Number.NaN;
    this.#spans = union(this.#spans, minutes);
  }
}
