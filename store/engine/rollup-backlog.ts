import {
  bucketStart,
  HOUR_MS,
  inBuckets,
  MINUTE_MS,
  minus,
  type Span,
  union,
  without,
} from '../../core/base/time/index.ts';
import type { SettledLosses } from '../../core/clients/store-client/index.ts';
import { ROLLUP_BUCKET_MS, type RollupLevel } from '../../core/protocol/index.ts';
import { migrateBacklog } from '../../migrations/store.ts';
import type { SiteTime } from './site-time.ts';

/** Whole hours that enclose every 64-bit timestamp. */
export const ALL_TIME: Span = [-9_360_000_000_000, 9_360_000_000_000];
/** Changed minutes are buffered up to this many, then folded into spans. */
const NOTED_MAX = 1_024;

/** The form stored in the log and the catalogue. */
export interface StoredBacklog {
  stale: Span[];
  unwritten: Span[];
  unmatched: Record<RollupLevel, Span[]>;
  damaged: Span[];
  lost: Span[];
  doubted: Span[];
  settled?: SettledLosses | undefined;
  knowsLosses: boolean;
  time: SiteTime;
  /** Readings before this time may have expired, possibly under a previous retention setting. */
  expiredBeforeMs: number;
  /** Suspends expiry from `fromMs` on, for `leftMs` of trusted time, so that readings with wrong timestamps can be corrected. */
  hold?: { fromMs: number; leftMs: number } | undefined;
}

/** The time spans that one rollup run takes from the backlog to recompute. */
export interface TakenBacklog {
  spans: Span[];
  /** The part of `spans` that concerns every series. */
  shared: Span[];
  /** The rest of `spans` concerns only series with late readings. Maps each one's id to its oldest late minute. */
  lateFromMs: ReadonlyMap<number, number>;
}

/**
 * The minutes of a database whose rollups may be stale; their points do not expire. The backlog initially covers all time, so
 * that a database without a saved backlog is rolled up in full.
 */
export class RollupBacklog {
  time: SiteTime = { disputedMs: 0 };
  hold: StoredBacklog['hold'];
  expiredBeforeMs = ALL_TIME[0];
  /** The spans whose minute rollups may not be stored, and are computed from the readings on demand. Those readings must not expire. */
  unwritten: Span[] = [];
  /** The spans in which no rollup run has confirmed that the rollups equal the readings. The rollup checker verifies them. */
  unmatched: Record<RollupLevel, Span[]> = { '1m': [ALL_TIME], '1h': [ALL_TIME] };
  /** The spans that have damaged chunks. */
  damaged: Span[] = [];
  /** The unexpired hours whose rollups equalled the readings until damage took some, and have not since. */
  lost: Span[] = [];
  /**
   * `lost`, and the damaged hours whose rollups were not known to equal the readings, as just after a join. Queries warn of them all, but a
   * deletion removes only the rollups of `lost`, since the others may be imported.
   */
  doubted: Span[] = [];
  settled: SettledLosses | undefined;
  /** False while `lost` may lack losses that were accepted before the backlog recorded them. The next check finds those. */
  knowsLosses = true;
  /** Counts device renames and retention policy changes, so that a rollup run can detect one that happened while it ran. */
  edits = 0;
  /** Set while the store writes rollups, so that those writes do not add to the backlog. */
  isWriting = false;
  #spans: Span[] = [ALL_TIME];
  #taken: Span[] = [];
  /**
   * `#shared` holds the spans that are stale for every series, and `#lateFromMs` each series' oldest minute with a late reading. Neither is
   * persisted, so the first rollup run after a start covers every series.
   */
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

  /** The whole buckets whose rollups are known to equal the readings. */
  matched(level: RollupLevel): Span[] {
    this.#fold();
    return minus(
      [ALL_TIME],
      inBuckets([...this.unmatched[level], ...this.#spans, ...this.#taken], ROLLUP_BUCKET_MS[level]),
    );
  }

  /** The parts of the bucket-aligned `spans` whose rollups no rollup run has confirmed or is working on. */
  unchecked(level: RollupLevel, spans: readonly Span[]): Span[] {
    const whole = (some: Span[]): Span[] => inBuckets(some, ROLLUP_BUCKET_MS[level]);
    return minus(spans, [...minus([ALL_TIME], whole(this.unmatched[level])), ...whole(this.#taken)]);
  }

  unmatch(level: RollupLevel, spans: readonly Span[]): void {
    if (spans.length > 0) this.unmatched[level] = union(this.unmatched[level], spans);
  }

  /** Records that readings in these spans may be lost. The next run finds out in which hours. */
  noteLost(spans: readonly Span[]): void {
    const hours = minus(inBuckets(spans, HOUR_MS), inBuckets(this.unmatched['1h'], HOUR_MS));
    this.lost = union(this.lost, hours, Number.POSITIVE_INFINITY);
    this.noteDoubted(hours);
    this.add(hours);
  }

  noteDoubted(hours: readonly Span[]): void {
    this.doubted = union(this.doubted, hours, Number.POSITIVE_INFINITY);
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
    // A write may have brought lost readings back, which only a run over all series can confirm.
    this.add(minus(this.doubted, minus(this.doubted, inBuckets(this.#spans, HOUR_MS))));
    this.#taken = without(this.#spans, [untilMs, Number.POSITIVE_INFINITY]);
    this.#spans = without(this.#spans, [Number.NEGATIVE_INFINITY, untilMs]);
    const shared = without(this.#shared ?? this.#taken, [untilMs, Number.POSITIVE_INFINITY]);
    const taken = { spans: this.#taken, shared, lateFromMs: this.#lateFromMs };
    this.#shared = this.#spans;
    this.#lateFromMs = new Map();
    return taken;
  }

  /**
   * Queues the pending spans again for all series, after readings moved to another device. Late readings are tracked by series id,
   * which a move changes, and a run in progress may have handled the target device already.
   */
  noteMove(): void {
    this.edits++;
    this.#fold();
    this.add([...this.#spans, ...this.#taken]);
  }

  finish(undone: readonly Span[]): void {
    this.#taken = [];
    this.add(undone);
    const ended: Span[] = [[ALL_TIME[0], bucketStart(this.expiredBeforeMs, HOUR_MS)], ...this.matched('1h')];
    [this.lost, this.doubted] = [minus(this.lost, ended), minus(this.doubted, ended)];
  }

  snapshot(): StoredBacklog {
    this.#fold();
    return {
      stale: union(this.#spans, this.#taken),
      unwritten: this.unwritten,
      unmatched: { ...this.unmatched },
      damaged: this.damaged,
      lost: this.lost,
      doubted: this.doubted,
      settled: this.settled,
      knowsLosses: this.knowsLosses,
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

  restore(saved: unknown): void {
    const stored: StoredBacklog = migrateBacklog(saved);
    this.#fold();
    this.#shared &&= union(this.#shared, minus(stored.stale, this.#spans));
    this.#spans = stored.stale;
    this.unwritten = stored.unwritten;
    this.unmatched = stored.unmatched;
    this.damaged = stored.damaged;
    this.lost = stored.lost;
    this.doubted = stored.doubted;
    this.settled = stored.settled;
    this.knowsLosses = stored.knowsLosses;
    this.time = stored.time;
    this.hold = stored.hold;
    this.expiredBeforeMs = stored.expiredBeforeMs;
  }

  #fold(): void {
    if (this.#noted.size === 0) return;
    const minutes = [...this.#noted].map((startMs): Span => [startMs, startMs + MINUTE_MS]);
    this.#noted.clear();
    this.#lastNoted = Number.NaN;
    this.#spans = union(this.#spans, minutes);
  }
}
