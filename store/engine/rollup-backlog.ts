import { ROLLUP_BUCKET_MS } from '../../core/protocol/index.ts';
import { bucketStart, inBuckets, minus, type Span, union, without } from '../../core/time/index.ts';
import type { SiteTime } from './site-time.ts';

const MINUTE_MS = ROLLUP_BUCKET_MS['1m'];
/** Whole hours that enclose every 64-bit timestamp. */
export const ALL_TIME: Span = [-9_360_000_000_000, 9_360_000_000_000];
/** Changed minutes are buffered up to this many, then folded into spans. */
const NOTED_MAX = 1_024;

/** The form stored in the log and the catalogue. */
export interface StoredBacklog {
  spans: Span[];
  time: SiteTime;
  /** Readings before this time may have expired, possibly under a previous retention setting. */
  expiredBeforeMs?: number | undefined;
  /** Suspends expiry from `fromMs` on, for `leftMs` of trusted time, so that readings with wrong timestamps can be corrected. */
  hold?: { fromMs: number; leftMs: number } | undefined;
}

/** The work of one run. */
export interface TakenBacklog {
  spans: Span[];
  /** The part of `spans` that concerns every series. */
  shared: Span[];
  /** The rest concerns only these raw series, by id, each from its oldest late minute on. */
  lateFromMs: ReadonlyMap<number, number>;
}

/**
 * The minutes of a database whose rollups may be stale; their points do not expire. The backlog initially covers all time, so
 * that data from older versions gets rolled up.
 */
export class RollupBacklog {
  time: SiteTime = { disputedMs: 0 };
  hold: StoredBacklog['hold'];
  expiredBeforeMs = ALL_TIME[0];
  /** Set while the store writes rollups, so that those writes do not add to the backlog. */
  isWriting = false;
  #spans: Span[] = [ALL_TIME];
  #taken: Span[] = [];
  /** See TakenBacklog. These are not stored, so the first run after a start covers every series. */
  #shared: Span[] | undefined;
  #lateFromMs = new Map<number, number>();
  readonly #noted = new Set<number>();
  #lastNoted = Number.NaN;
  #stored: string | undefined;

  /** The earliest time that must not expire. */
  get keptFromMs(): number {
    this.#fold();
    return Math.min(...[this.#spans[0]?.[0], this.#taken[0]?.[0], this.hold?.fromMs].map((ms) => ms ?? ALL_TIME[1]));
  }

  /** Writes with timestamps from this time on need not be tracked, since the backlog already covers them. */
  get watchedUntilMs(): number {
    const ends = [this.#spans, this.#shared ?? this.#spans].map((spans): Span => spans.at(-1) ?? [0, 0]);
    return Math.max(...ends.map(([fromMs, toMs]) => (toMs >= ALL_TIME[1] ? fromMs : ALL_TIME[1])));
  }

  /** Records a written point. This is a hot path, so repeats within a minute return early. */
  note(atMs: number, rawSeries?: number): void {
    const startMs = bucketStart(atMs, MINUTE_MS);
    if (this.isWriting) return;
    if (rawSeries === undefined) this.#shared = undefined;
    else if (startMs < (this.#lateFromMs.get(rawSeries) ?? ALL_TIME[1])) this.#lateFromMs.set(rawSeries, startMs);
    if (startMs === this.#lastNoted) return;
    this.#lastNoted = startMs;
    if (this.#noted.add(startMs).size >= NOTED_MAX) this.#fold();
  }

  add(spans: readonly Span[]): void {
    this.#spans = union(this.#spans, inBuckets(spans, MINUTE_MS));
    this.#shared &&= union(this.#shared, inBuckets(spans, MINUTE_MS));
  }

  /**
   * Returns the backlog's spans before `untilMs`, a minute boundary. They stay in the backlog until `finish`, and minutes written
   * in the meantime stay after it too.
   */
  take(untilMs: number): TakenBacklog {
    this.#fold();
    this.#taken = without(this.#spans, [untilMs, Number.POSITIVE_INFINITY]);
    this.#spans = without(this.#spans, [Number.NEGATIVE_INFINITY, untilMs]);
    const shared = without(this.#shared ?? this.#taken, [untilMs, Number.POSITIVE_INFINITY]);
    const taken = { spans: this.#taken, shared, lateFromMs: this.#lateFromMs };
    this.#shared = this.#spans;
    this.#lateFromMs = new Map();
    return taken;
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

  /** The snapshot as JSON; undefined if unchanged since the last call. */
  takeChanged(): string | undefined {
    const [before, now] = [this.#stored, JSON.stringify(this.snapshot())];
    this.#stored = now;
    return now === before ? undefined : now;
  }

  restore({ spans, time, hold, expiredBeforeMs = ALL_TIME[0] }: StoredBacklog): void {
    this.#fold();
    this.#shared &&= union(this.#shared, minus(spans, this.#spans));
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
