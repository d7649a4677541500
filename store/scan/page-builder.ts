import { SCAN_VALUES_MAX, type ScanRequest, STEP_PARTS } from '../../core/clients/store-client/index.ts';
import { eraStartNs, type Run } from '../engine/index.ts';

const NS_PER_MS = 1_000_000;
const MINUTE_NS = 60_000 * NS_PER_MS;
/** A page ends after about this many stored rows, which take some 10 ms to read. */
const ROWS_READ_MAX = 262_144;

/** The buffer for the page being built, row after row. All pages share it, which is safe because each is built synchronously. */
const cells = new Float64Array(2 * SCAN_VALUES_MAX);

type Values = Float64Array | undefined;

/**
 * Builds a page from runs of stored rows, which must be added in time order. If the request has `stepMs`, the rows are aggregated into
 * intervals of that length (steps). The rows of one millisecond, or of one step, are never split across pages.
 */
export class PageBuilder {
  nextMs: number | undefined;
  rowsRead = 0;
  readonly #request: ScanRequest;
  readonly #width: number;
  #length = 0;
  #lastMs = Number.NaN;
  #minute = { era: Number.NaN, endNs: 0, count: 0 };

  constructor(request: ScanRequest) {
    this.#request = request;
    this.#width = 1 + (request.stepMs ? STEP_PARTS.length + 1 : request.fields.length);
  }

  /**
   * Adds the fields `ids` of a run's rows until the page is full. Returns false if the page cannot be built: a rollup lacks its min, max,
   * sum or last, or a single millisecond or `stepMs` interval has far more rows than a page allows.
   */
  add(run: Run, ids: readonly (number | undefined)[]): boolean {
    const [{ stepMs, valuesMax }, { timesNs, to }] = [this.#request, run];
    const columns = ids.map((id) => (id === undefined ? undefined : run.column(id)?.values));
    const eraMs = Number(eraStartNs(run.era) / BigInt(NS_PER_MS));
    for (let row = run.from; row < to;) {
      let timeMs = eraMs + Math.floor(timesNs[row]! / NS_PER_MS);
      if (stepMs) timeMs = Math.floor(timeMs / stepMs) * stepMs;
      if (timeMs !== this.#lastMs && (this.#length >= valuesMax || this.rowsRead >= ROWS_READ_MAX)) {
        this.nextMs = timeMs;
        break;
      }
      this.#lastMs = timeMs;
      let end = row + 1;
      if (!stepMs) this.#addRow(columns, row);
      else if (columns.length === 1) end = this.#addReadings(run, columns[0], row, timeMs + stepMs - eraMs);
      else if (!this.#addRollup(columns, row)) return false;
      if (this.#length > cells.length) return false;
      this.rowsRead += end - row;
      row = end;
    }
    return this.rowsRead < 4 * ROWS_READ_MAX;
  }

  columns(): Float64Array[] {
    const width = this.#width;
    return Array.from({ length: width }, (_, at) => {
      const column = new Float64Array(this.#length / width);
      for (let row = 0; row < column.length; row++) column[row] = cells[row * width + at] as number;
      return column;
    });
  }

  #addRow(columns: Values[], row: number): void {
    let hasValue = false;
    cells[this.#length] = this.#lastMs;
    for (let at = 0; at < columns.length; at++) {
      const value = columns[at] === undefined ? Number.NaN : columns[at]![row]!;
      cells[this.#length + 1 + at] = value;
      hasValue ||= !Number.isNaN(value);
    }
    if (hasValue) this.#length += this.#width;
  }

  #addRollup(columns: Values[], row: number): boolean {
    const part = (at: number): number => columns[at]?.[row] ?? Number.NaN;
    if (!part(3)) return true;
    const at = this.#step();
    cells[at + 1] = Math.min(cells[at + 1]!, part(0));
    cells[at + 2] = Math.max(cells[at + 2]!, part(1));
    cells[at + 3]! += part(2);
    cells[at + 4]! += part(3);
    cells[at + 5] = part(4);
    cells[at + 6] = -1;
    return !Number.isNaN(part(0) + part(1) + part(2) + part(4));
  }

  /**
   * Aggregates the rows from index `from` until `endMs` into the current interval, and returns the index of the next unread row. Like
   * `timesNs`, `endMs` is relative to the start of the run's era (the engine's eight-week period).
   */
  #addReadings({ era, timesNs, to }: Run, values: Values, from: number, endMs: number): number {
    if (values === undefined) return to;
    if (Number.isNaN(values[from])) return from + 1;
    if (this.#minute.era !== era) this.#minute = { era, endNs: 0, count: 0 };
    const at = this.#step();
    const endNs = endMs * NS_PER_MS;
    let { endNs: minuteEndNs, count: inMinute } = this.#minute;
    let min = cells[at + 1]!;
    let max = cells[at + 2]!;
    let sum = cells[at + 3]!;
    let count = 0;
    let peak = 0;
    let last = from;
    let row = from;
    for (; row < to && timesNs[row]! < endNs; row++) {
      const value = values[row] as number;
      if (Number.isNaN(value)) continue;
      if (value < min) min = value;
      if (value > max) max = value;
      sum += value;
      count++;
      last = row;
      if (timesNs[row]! >= minuteEndNs) {
        minuteEndNs = (Math.floor(timesNs[row]! / MINUTE_NS) + 1) * MINUTE_NS;
        inMinute = 0;
      }
      if (++inMinute > peak) peak = inMinute;
    }
    this.#minute.endNs = minuteEndNs;
    this.#minute.count = inMinute;
    cells[at + 1] = min;
    cells[at + 2] = max;
    cells[at + 3] = sum;
    cells[at + 4]! += count;
    cells[at + 5] = values[last]!;
    if (cells[at + 6]! >= 0) cells[at + 6] = Math.max(cells[at + 6]!, peak);
    return row;
  }

  /** The index in `cells` of the output row for the interval that starts at `#lastMs`. Appends an empty row if there is none yet. */
  #step(): number {
    const at = this.#length;
    if (at > 0 && cells[at - this.#width] === this.#lastMs) return at - this.#width;
    cells[at] = this.#lastMs;
    cells[at + 1] = Number.POSITIVE_INFINITY;
    cells[at + 2] = Number.NEGATIVE_INFINITY;
    cells[at + 3] = cells[at + 4] = cells[at + 6] = 0;
    this.#length += this.#width;
    return at;
  }
}
