import type { Clock } from '../../../core/base/time/index.ts';
import { digestOf } from '../../../core/history/index.ts';
import { MEASUREMENTS, ReadingPoint } from '../../../core/protocol/index.ts';
import type { TimeSeriesStore } from '../../outputs/index.ts';
import type { ReadingBatch, Shape } from '../../series/index.ts';
import { stampOf } from './stamps.ts';

/** A query, and the keys by which its rows are matched with readings. */
interface Lookup {
  select: string;
  /** Other names under which to look for a device's rows. */
  aliasesOf?: (device: string) => readonly string[];
  /** Looks only at the exact time of a single reading's point. */
  isExact?: true;
  ofRow: (row: unknown[], columns: string[]) => unknown;
  ofReading: (batch: ReadingBatch, index: number) => unknown;
}

/** Finds the stored point with a reading's timestamp. */
export const STORED: Lookup = {
  select: `SELECT "seq", "tq" FROM "${MEASUREMENTS.reading}"`,
  ofRow: ([timeMs, seq]) => stampOf(Number(timeMs), Number(seq)),
  ofReading: ({ tsMs, seq }, index) => stampOf(tsMs[index] as number, seq[index] as number),
};

/** Finds a stored point with a reading's millisecond and values. */
export const SAME_VALUES: Lookup = {
  select: `SELECT *::field FROM "${MEASUREMENTS.reading}"`,
  ofRow: (row, columns) => {
    const fields = row.flatMap((value, at) => (at === 0 || value === null ? [] : [[columns[at], value]]));
    return `${row[0]} ${digestOf(Object.fromEntries(fields))}`;
  },
  ofReading: (batch, index) => DELETED.ofReading(batch, index),
};

/** Finds the marker point that a deletion left in place of a reading with the same timestamp and values. */
export const DELETED: Lookup = {
  select: `SELECT "digest", "edit", "device" FROM "${MEASUREMENTS.deletion}"`,
  ofRow: ([timeMs, digest]) => `${timeMs} ${digest}`,
  ofReading: (batch, index) => `${batch.tsMs[index]} ${digestOf(new ReadingPoint(batch.reading(index)).fields)}`,
};

/** Finds the marker point of a deletion that removed all fields of a reading with the same timestamp, whatever their values were. */
export const VACATED: Lookup = {
  select: `SELECT "readings", "edit" FROM "${MEASUREMENTS.deletion}"`,
  ofRow: ([timeMs, readings]) => (Number(readings) > 0 ? Number(timeMs) : undefined),
  ofReading: ({ tsMs }, index) => tsMs[index],
};

/** Lookups may take this share of the time, in bursts of up to `burstMs`, so that they cannot hold up ingestion. */
const BUDGET = { share: 0.1, burstMs: 3_000 };
const ROWS_MAX = 50_000;

/**
 * Asks the store, before readings are written, which of them it already has. A resent reading overwrites its point, so counting it as new
 * would make delivery accounting expect one point too many, and report a loss. If the lookup fails, the reading's count stays as it is.
 */
export class OverwriteLookup {
  readonly #clock: Clock;
  #creditMs = BUDGET.burstMs;
  #creditedMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#creditedMs = clock.monotonicMs();
  }

  /**
   * Resolves with the row of each reading that was found, by its index in the batch. Adds to `absent` those that the store certainly lacks.
   * Never rejects.
   */
  async find(
    lookup: Lookup,
    batch: ReadingBatch,
    indexes: number[],
    store: Pick<TimeSeriesStore, 'query'>,
    absent?: Set<number>,
  ) {
    const found = new Map<number, unknown[]>();
    const startMs = this.#clock.monotonicMs();
    this.#creditMs = Math.min(BUDGET.burstMs, this.#creditMs + (startMs - this.#creditedMs) * BUDGET.share);
    this.#creditedMs = startMs;
    if (this.#creditMs <= 0) return found;
    const deadline = new AbortController();
    const timer = this.#clock.setTimer(BUDGET.burstMs, () => deadline.abort());
    try {
      for (const [{ site, device }, own] of Map.groupBy(indexes, (at) => (batch.shapes[at] as Shape).device)) {
        const times = Float64Array.from(own, (index) => batch.tsMs[index] as number).sort();
        // Site and device names cannot contain characters that need escaping in the query.
        const names = [device, ...(lookup.aliasesOf?.(device) ?? [])].map((name) => `"device" = '${name}'`);
        const span = lookup.isExact
          ? `time = ${new ReadingPoint(batch.reading(own[0] as number)).timeNs}`
          : `time >= ${times[0]}ms AND time < ${(times.at(-1) as number) + 1}ms`;
        const where = `"site" = '${site}' AND (${names.join(' OR ')}) AND ${span}`;
        const [series] = await store.query(`${lookup.select} WHERE ${where} LIMIT ${ROWS_MAX}`, deadline.signal);
        const rows = new Map(series?.values.map((row) => [lookup.ofRow(row, series.columns), row]));
        for (const index of own) {
          const row = rows.get(lookup.ofReading(batch, index));
          if (row !== undefined) found.set(index, row);
          else if ((series?.values.length ?? 0) < ROWS_MAX) absent?.add(index);
        }
      }
    } catch {
      // The remaining readings count as not found if the store is down, is slow or does not support InfluxQL.
    }
    timer.cancel();
    this.#creditMs -= this.#clock.monotonicMs() - startMs;
    return found;
  }
}
