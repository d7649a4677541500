import type { MetricSetting } from '../../core/protocol/index.ts';

/** A version that is dated further ahead shows that a clock is or was wrong. It applies at once. */
export const AHEAD_MS_MAX = 5_000;

/** A device's settings by metric, for the receive times from `fromMs` to before `untilMs`. Any change replaces the object, and empties its range. */
export interface Period {
  readonly fromMs: number;
  untilMs: number;
  readonly settings: ReadonlyMap<string, MetricSetting>;
  /** When each metric's setting last changed. */
  readonly sinceMs: ReadonlyMap<string, number>;
  /** Whether `settings` includes a change that is dated in the future, as happens after the clock was set back. */
  readonly isEarly?: boolean;
}

/** Collects the settings at one receive time, and narrows the range of times for which they hold. */
export class PeriodDraft implements Period {
  fromMs: number;
  untilMs = Number.POSITIVE_INFINITY;
  isEarly = false;
  readonly settings = new Map<string, MetricSetting>();
  readonly sinceMs = new Map<string, number>();
  readonly atMs: number;
  readonly #aheadMs: number;

  constructor(atMs: number, nowMs: number) {
    [this.atMs, this.#aheadMs] = [atMs, nowMs + AHEAD_MS_MAX];
    this.fromMs = atMs > this.#aheadMs ? this.#aheadMs : Number.NEGATIVE_INFINITY;
  }

  /**
   * Whether a version with this date applies. One that is dated in the future was saved before the clock was set back, so it normally
   * applies at once. If `atMs` is in the future too, both times come from the old clock, so each version applies only from its own date.
   */
  applies(ms: number): boolean {
    const isEarly = this.atMs <= this.#aheadMs && ms > this.#aheadMs;
    this.isEarly ||= isEarly;
    if (ms <= this.atMs) this.fromMs = Math.max(this.fromMs, ms);
    else if (!isEarly) this.untilMs = Math.min(this.untilMs, ms);
    return ms <= this.atMs || isEarly;
  }

  noteChanged(metric: string, ms: number): void {
    this.sinceMs.set(metric, Math.max(this.sinceMs.get(metric) ?? 0, ms));
  }

  /** Puts a setting over the one collected so far. */
  cover(metric: string, upper: MetricSetting): void {
    const lower = this.settings.get(metric);
    this.settings.set(metric, lower ? covered(lower, upper) : upper);
  }
}

/** Merges option by option, except for the options that say the same thing in different ways. */
function covered(lower: MetricSetting, upper: MetricSetting): MetricSetting {
  const kept = { ...lower };
  if ((upper.kind ?? upper.counter) !== undefined) for (const key of ['kind', 'counter'] as const) delete kept[key];
  if (upper.sentIn !== undefined && lower.sentIn !== undefined)
    for (const key of ['scale', 'offset', 'unit'] as const) delete kept[key];
  if ((upper.scale ?? upper.unit) !== undefined) delete kept.sentIn;
  return { ...kept, ...upper };
}
