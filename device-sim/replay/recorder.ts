import type { Table, TableRow } from '../../core/inputs/data-files/index.ts';
import { DECLARED_METRICS_MAX, type DeviceMeta, type MetricValue, metricOf } from '../../core/protocol/index.ts';

export interface Recording {
  /** Each row's time after the first, ascending; undefined if the rows are not timed. */
  elapsedMs: Float64Array | undefined;
  /** A column for each metric, in which NaN is a missing value. */
  metrics: Map<string, MetricValue[]>;
  rows: number;
  /** The units of the metrics that have no standard one, for the device's `meta` message. */
  declared: DeviceMeta['metrics'];
}

const NS_PER_MS = 1e6;

/** Collects a table's rows into columns. */
export class Recorder {
  hasValues = false;
  readonly #hasTime: boolean;
  readonly #declared: DeviceMeta['metrics'];
  readonly #firstNs: bigint;
  readonly #columns: Map<string, MetricValue[]>;
  readonly #timesMs: number[] = [];
  /** Maps a timestamp to its reading's index: in long-format CSV (one row per metric), rows with the same time form one reading. */
  readonly #rowAt = new Map<number, number>();

  constructor({ metrics, units, hasTime }: Table, firstNs: bigint) {
    const own = [...units].filter(([name]) => metricOf(name) === undefined).slice(0, DECLARED_METRICS_MAX);
    if (own.length > 0) this.#declared = Object.fromEntries(own.map(([name, unit]) => [name, { unit }]));
    this.#hasTime = hasTime;
    this.#firstNs = firstNs;
    this.#columns = new Map(metrics.map((name) => [name, []]));
  }

  add({ timeNs, series, values }: TableRow): void {
    const timeMs = Number(timeNs - this.#firstNs) / NS_PER_MS;
    const cells = Object.entries(values).map(([name, value]) => [this.#columns.get(name)!, value] as const);
    let index = this.#rowAt.get(timeMs);
    if (index === undefined || !cells.every(([column]) => Number.isNaN(column[index!]))) {
      index = this.#timesMs.push(timeMs) - 1;
      for (const column of this.#columns.values()) column.push(Number.NaN);
    }
    if (series !== '') this.#rowAt.set(timeMs, index);
    for (const [column, value] of cells) column[index] = value;
    this.hasValues ||= cells.length > 0;
  }

  /** The rows in order of time. */
  sorted(): Recording {
    const timesMs = this.#timesMs;
    const order = [...timesMs.keys()].sort((a, b) => timesMs[a]! - timesMs[b]!);
    const elapsedMs = Float64Array.from(order, (row) => timesMs[row]! - timesMs[order[0]!]!);
    const metrics = new Map([...this.#columns].map(([name, column]) => [name, order.map((row) => column[row]!)]));
    return { elapsedMs: this.#hasTime ? elapsedMs : undefined, metrics, rows: order.length, declared: this.#declared };
  }
}
