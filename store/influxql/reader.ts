import { LatticeError } from '../../core/base/errors/index.ts';
import type { RollupLevel } from '../../core/protocol/index.ts';
import type { Field, Measurement, ScanRow, Series } from '../engine/index.ts';
import { computedOf } from './computed.ts';
import { type QueryContext, yieldTurn } from './context.ts';
import type { RunningQuery } from './running-queries.ts';

export interface ScanOptions {
  fields: readonly Field[];
  fromNs: bigint;
  toNs: bigint;
  isDescending: boolean;
  /** Return false to end the scan of this series. */
  onRow(row: ScanRow): boolean;
  /** A page size hint for scans expected to end early. */
  rowsExpected?: number;
}

export const PAGE_ROWS = 4_096;
const PAGE_VALUES = 32 * PAGE_ROWS;
/** A row counts toward the query's row limit once for every this many columns. */
const ROW_COLUMNS = 10;

/** Reads series page by page within a statement's limits, yielding to other requests between pages. */
export class Reader {
  readonly #context: QueryContext;
  /** The width of the statement's widest rows. */
  columns = 1;
  #rowsLeft: number;
  #heldRows = 0;
  #heldBytes = 0;
  #seriesBytes = 0;

  constructor(context: QueryContext) {
    this.#context = context;
    this.#rowsLeft = context.limits.queryPointsMax;
  }

  /** Returns the timestamp to resume from if `onRow` ended the scan early. */
  async scan(measurement: Measurement, series: Series, options: ScanOptions): Promise<bigint | undefined> {
    const { fields, isDescending, onRow } = options;
    const computed = computedOf(measurement);
    const pageRows = Math.min(PAGE_ROWS, Math.ceil(PAGE_VALUES / fields.length));
    let { fromNs, toNs, rowsExpected = pageRows } = options;
    while (fromNs <= toNs) {
      const range = { fromNs, toNs, descending: isDescending, rowsMax: Math.min(pageRows, rowsExpected) };
      if (measurement.fetch !== undefined) await measurement.fetch([series], fields, range);
      const rows = computed ? await computed.page(series, fields, range) : measurement.page(series, fields, range);
      const stop = rows.findIndex((row) => !onRow(row));
      const taken = stop < 0 ? rows.length : stop + 1;
      await this.passed(taken);
      if (taken === rows.length && taken < range.rowsMax) break;
      const nextNs = (rows[taken - 1] as ScanRow)[0] + (isDescending ? -1n : 1n);
      if (stop >= 0) return nextNs;
      if (isDescending) toNs = nextNs;
      else fromNs = nextNs;
      rowsExpected *= 4;
    }
    return undefined;
  }

  /** Counts rows read, from a rollup `level` if given, and yields to other requests. Throws QUERY_LIMIT. */
  async passed(rows: number, level?: RollupLevel): Promise<void> {
    const source: keyof RunningQuery['rowsRead'] = level ?? 'readings';
    this.#context.query.rowsRead[source] += rows;
    this.#rowsLeft -= rows;
    if (this.#rowsLeft >= 0) return yieldTurn(this.#context);
    const { queryPointsMax } = this.#context.limits;
    const read = queryPointsMax - this.#rowsLeft;
    throw new LatticeError('QUERY_LIMIT', `max-select-point limit exceeed: (${read}/${queryPointsMax})`);
  }

  /** Reserves memory and rows; negative values release them. Throws QUERY_LIMIT or STORE_BUSY. */
  hold(bytes: number, rows = 0): void {
    if (rows > 0) this.assertRoom(rows);
    this.#context.running.hold(this.#context.query, bytes);
    this.#heldBytes += bytes;
    this.#heldRows += rows;
  }

  /** Reserves memory for a series list. A statement's functions build their lists one after another, so only the largest counts. */
  holdSeries(bytes: number): void {
    if (bytes <= this.#seriesBytes) return;
    this.#context.running.hold(this.#context.query, bytes - this.#seriesBytes);
    this.#seriesBytes = bytes;
  }

  /** Runs `work` and releases its reservations. The caller reserves whatever it keeps of the result. */
  async step<T>(work: () => Promise<T>): Promise<T> {
    const [bytes, rows] = [this.#heldBytes, this.#heldRows];
    const result = await work();
    this.hold(bytes - this.#heldBytes, rows - this.#heldRows);
    return result;
  }

  /** Throws QUERY_LIMIT if `rows` more rows would exceed the limit. */
  assertRoom(rows: number): void {
    const { queryRowsMax } = this.#context.limits;
    if ((this.#heldRows + rows) * Math.ceil(this.columns / ROW_COLUMNS) <= queryRowsMax) return;
    throw new LatticeError('QUERY_LIMIT', `the query holds more than limits.queryRowsMax = ${queryRowsMax} rows`);
  }

  close(): void {
    this.hold(-this.#heldBytes - this.#seriesBytes);
  }
}

/** Releases the reader's memory when `use` has ended. */
export function withReader<T>(context: QueryContext, use: (reader: Reader) => Promise<T>): Promise<T> {
  const reader = new Reader(context);
  return use(reader).finally(() => reader.close());
}
