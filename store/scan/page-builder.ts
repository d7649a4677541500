import { SCAN_VALUES_MAX, type ScanRequest, STEP_PARTS } from '../../core/store-client/index.ts';
import { eraStartNs, type Run } from '../engine/index.ts';

const NS_PER_MS = 1_000_000;
const MINUTE_NS = 60_000 * NS_PER_MS;
/** A page ends after about this many stored rows, which take some 10 ms to read. */
const ROWS_READ_MAX = 262_144;

type Values = Float64Array | undefined;

/** Collects rows or steps from runs in order of time. A page ends only between milliseconds, or between steps. */
export class PageBuilder {
  nextMs: number | undefined;
  rowsRead = 0;
  readonly #request: ScanRequest;
  readonly #width: number;
  /** Row after row. */
  readonly #cells: number[] = [];
  #lastMs = Number.NaN;
  #minute = { era: Number.NaN, endNs: 0, count: 0 };

  constructor(request: ScanRequest) {
    this.#request = request;
    this.#width = 1 + (request.stepMs ? STEP_PARTS.length + 1 : request.fields.length);
  }

  /** False if a rollup lacks a part, or one millisecond or step has far more rows than a page. */
  add(run: Run, ids: readonly (number | undefined)[]): boolean {
    const [{ stepMs, valuesMax }, { timesNs, to }] = [this.#request, run];
    const columns = ids.map((id) => (id === undefined ? undefined : run.column(id)?.values));
    const eraMs = Number(eraStartNs(run.era) / BigInt(NS_PER_MS));
    for (let row = run.from; row < to; ) {
      let timeMs = eraMs + Math.floor(timesNs[row]! / NS_PER_MS);
      if (stepMs) timeMs = Math.floor(timeMs / stepMs) * stepMs;
      if (timeMs !== this.#lastMs && (this.#cells.length >= valuesMax || this.rowsRead >= ROWS_READ_MAX)) {
        this.nextMs = timeMs;
        break;
      }
      this.#lastMs = timeMs;
      let end = row + 1;
      if (!stepMs) this.#addRow(columns, row);
      else if (columns.length === 1) end = this.#addReadings(run, columns[0], row, timeMs + stepMs - eraMs);
      else if (!this.#addRollup(columns, row)) return false;
      if (this.#cells.length > 2 * SCAN_VALUES_MAX) return false;
      this.rowsRead += end - row;
      row = end;
    }
    return this.rowsRead < 4 * ROWS_READ_MAX;
  }

  columns(): Float64Array[] {
    const [cells, width] = [this.#cells, this.#width];
    return Array.from({ length: width }, (_, at) => {
      const column = new Float64Array(cells.length / width);
      for (let row = 0; row < column.length; row++) column[row] = cells[row * width + at] as number;
      return column;
    });
  }

  #addRow(columns: Values[], row: number): void {
    if (columns.every((values) => values === undefined || Number.isNaN(values[row]))) return;
    this.#cells.push(this.#lastMs);
    for (const values of columns) this.#cells.push(values === undefined ? Number.NaN : values[row]!);
  }

  #addRollup(columns: Values[], row: number): boolean {
    const part = (at: number): number => columns[at]?.[row] ?? Number.NaN;
    if (!part(3)) return true;
    this.#addStep(part(0), part(1), this.#sum() + part(2), part(3), part(4), 0);
    return !Number.isNaN(part(0) + part(1) + part(2) + part(4));
  }

  /** Adds the rows before `endMs` of the run's era, and returns the next row. */
  #addReadings({ era, timesNs, to }: Run, values: Values, row: number, endMs: number): number {
    if (values === undefined) return to;
    if (this.#minute.era !== era) this.#minute = { era, endNs: 0, count: 0 };
    const minute = this.#minute;
    const endNs = endMs * NS_PER_MS;
    let min = Number.POSITIVE_INFINITY;
    let max = Number.NEGATIVE_INFINITY;
    let sum = this.#sum();
    let count = 0;
    let last = 0;
    let peak = 0;
    for (; row < to && timesNs[row]! < endNs; row++) {
      const value = values[row] as number;
      if (Number.isNaN(value)) continue;
      if (value < min) min = value;
      if (value > max) max = value;
      sum += value;
      count++;
      last = value;
      if (timesNs[row]! >= minute.endNs) {
        minute.endNs = (Math.floor(timesNs[row]! / MINUTE_NS) + 1) * MINUTE_NS;
        minute.count = 0;
      }
      if (++minute.count > peak) peak = minute.count;
    }
    if (count > 0) this.#addStep(min, max, sum, count, last, peak);
    return row;
  }

  /** The current step's sum so far. Continuing it makes the rounding independent of where chunks end. */
  #sum(): number {
    const at = this.#cells.length - this.#width;
    return at >= 0 && this.#cells[at] === this.#lastMs ? this.#cells[at + 3]! : 0;
  }

  #addStep(min: number, max: number, sum: number, count: number, last: number, peak: number): void {
    const cells = this.#cells;
    const at = cells.length - this.#width;
    if (at < 0 || cells[at] !== this.#lastMs) return void cells.push(this.#lastMs, min, max, sum, count, last, peak);
    cells[at + 1] = Math.min(cells[at + 1]!, min);
    cells[at + 2] = Math.max(cells[at + 2]!, max);
    cells[at + 3] = sum;
    cells[at + 4]! += count;
    cells[at + 5] = last;
    cells[at + 6] = peak && cells[at + 6]! && Math.max(cells[at + 6]!, peak);
  }
}
