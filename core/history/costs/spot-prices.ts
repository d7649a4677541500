import { DAY_MS, inBuckets, minus, type Span, union } from '../../base/time/index.ts';
import { HOUR_MS, MINUTE_MS } from '../../base/time/units.ts';
import type { Summary } from '../aggregate.ts';
import { type Price, type Spot, targetId } from './prices.ts';

/** Reads a market price's history, oldest first, at the finest resolution still stored. It may aggregate into intervals of `slotMs`. */
export type SpotReader = (spot: Spot, span: Span, slotMs: number) => AsyncIterable<Summary[]> | Summary[][];

/** Market prices by time slot, cached for one request. A slot's price is its last reading; a slot without readings has no price. */
export class SpotPrices {
  readonly #read: SpotReader;
  readonly #tables = new Map<string, { values: Map<number, number>; estimated: Set<number>; loaded: Span[] }>();

  constructor(read: SpotReader) {
    this.#read = read;
  }

  /** Returns a market price's table. Its keys are slot numbers, counted from the Unix epoch. */
  of(spot: Spot) {
    const empty = () => ({ values: new Map<number, number>(), estimated: new Set<number>(), loaded: [] });
    return this.#tables.getOrInsertComputed(`${spot.minutes} ${targetId(spot)}`, empty);
  }

  /** Loads the market prices that `prices` refer to, for the time in `span`. Rejects with the store's error. */
  async load(prices: readonly Price[], span: Span): Promise<void> {
    for (const spot of prices.flatMap(({ spot, credit }) => [spot ?? [], credit?.spot ?? []].flat())) {
      const [table, slotMs] = [this.of(spot), spot.minutes * MINUTE_MS];
      for (const part of span[0] < span[1] ? minus(inBuckets([span], DAY_MS), table.loaded) : []) {
        const extremes = new Map<number, [min: number, max: number]>();
        for await (const page of this.#read(spot, [part[0] - HOUR_MS, part[1]], slotMs)) {
          for (const { timeMs, widthMs, min, max, sum, count, last } of page) {
            const [first, slots] = [Math.floor(timeMs / slotMs), Math.max(1, widthMs / slotMs)];
            const [low, high] = extremes.get(first) ?? [min, max];
            if (timeMs >= part[0]) extremes.set(first, [Math.min(low, min), Math.max(high, max)]);
            // An hourly rollup has no prices per quarter hour, so each quarter gets the mean. It is skipped if it has fewer readings than
            // slots.
            for (let slot = first; slot < first + slots && count >= slots; slot++) {
              table.values.set(slot, slots > 1 ? sum / count : last);
              if (slots > 1 && min !== max) table.estimated.add(slot);
            }
          }
        }
        // A slot's readings may include the previous slot's price, if that price arrived late. A minimum or maximum that matches neither
        // slot's price suggests that `spot.minutes` is wrong or that prices were sent in advance, so the slot is marked as estimated.
        for (const [slot, both] of extremes)
          if (both.some((value) => value !== table.values.get(slot) && value !== table.values.get(slot - 1)))
            table.estimated.add(slot);
        table.loaded = union(table.loaded, [part], Number.POSITIVE_INFINITY);
      }
    }
  }
}
