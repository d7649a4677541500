import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { TimeSeriesStore } from '../../outputs/index.ts';
import type { DeviceRow } from '../../series/index.ts';
import type { Outcomes } from '../accounting/index.ts';
import { stampOf } from './stamps.ts';

/** A reading that is identified by its timestamp, and older than the gateway's memory of its device. */
export interface OldReading {
  row: DeviceRow;
  stamp: number;
  counts: Outcomes;
}

/** Lookups may take this share of the time, in bursts of up to `burstMs`, so that they cannot hold up ingestion. */
const BUDGET = { share: 0.1, burstMs: 3_000 };
const ROWS_MAX = 50_000;

/**
 * Asks the store which old readings it already has, before they are written. Without that, a resent reading would count as a
 * point that the store has lost. One that cannot be looked up counts as new, so that no loss is hidden.
 */
export class OverwriteLookup {
  readonly #clock: Clock;
  #creditMs = BUDGET.burstMs;
  #creditedMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#creditedMs = clock.monotonicMs();
  }

  /** Never rejects. */
  async find(readings: readonly OldReading[], store: Pick<TimeSeriesStore, 'query'>): Promise<OldReading[]> {
    const startMs = this.#clock.monotonicMs();
    this.#creditMs = Math.min(BUDGET.burstMs, this.#creditMs + (startMs - this.#creditedMs) * BUDGET.share);
    this.#creditedMs = startMs;
    if (this.#creditMs <= 0) return [];
    const deadline = new AbortController();
    const timer = this.#clock.setTimer(BUDGET.burstMs, () => deadline.abort());
    const found: OldReading[][] = [];
    try {
      for (const [{ site, device }, own] of Map.groupBy(readings, ({ row }) => row)) {
        const times = Float64Array.from(own, ({ stamp }) => Math.floor(stamp)).sort();
        // Ids have no characters that need escaping.
        const where = `"site" = '${site}' AND "device" = '${device}' AND time >= ${times[0]}ms AND time < ${(times.at(-1) as number) + 1}ms`;
        const [series] = await store.query(
          `SELECT "seq", "tq" FROM "${MEASUREMENTS.reading}" WHERE ${where} LIMIT ${ROWS_MAX}`,
          deadline.signal,
        );
        const stored = new Set(series?.values.map(([timeMs, seq]) => stampOf(Number(timeMs), Number(seq))));
        found.push(own.filter(({ stamp }) => stored.has(stamp)));
      }
    } catch {
      // The store is down, slow, or takes no InfluxQL.
    }
    timer.cancel();
    this.#creditMs -= this.#clock.monotonicMs() - startMs;
    return found.flat();
  }
}
