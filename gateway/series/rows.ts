import { interned } from '../../core/collections/index.ts';
import { deviceKey, isProbe, type MetricValue, shardOf } from '../../core/protocol/index.ts';

/** A row of the series table. Its cells hold the pipeline stages' state, and are deleted with it. */
export interface Row {
  readonly cells: unknown[];
}

/** Gives one pipeline stage a typed slot for its own state in every row of a kind. Declare it at module level. */
export class Column<R extends Row, T> {
  readonly #index: number;

  constructor(kind: { columns: number; prototype: R }) {
    this.#index = kind.columns++;
  }

  get(row: R): T | undefined {
    return row.cells[this.#index] as T | undefined;
  }

  set<V extends T | undefined>(row: R, value: V): V {
    row.cells[this.#index] = value;
    return value;
  }
}

/** A stored field of a device. */
export class SeriesRow implements Row {
  static columns = 0;
  readonly cells: unknown[] = new Array(SeriesRow.columns);
  readonly device: DeviceRow;
  /** The field's name, as a key of the object that `storedMetrics` returns. */
  readonly name: string;

  constructor(device: DeviceRow, name: string) {
    this.device = device;
    this.name = name;
  }
}

export type ValueKind = 'number' | 'boolean' | 'string';

/** The ordered, typed field list of a reading. A device's readings with the same fields share one Shape. */
export class Shape implements Row {
  static columns = 0;
  readonly cells: unknown[] = new Array(Shape.columns);
  readonly device: DeviceRow;
  readonly series: readonly SeriesRow[];
  readonly kinds: readonly ValueKind[];
  /** The first `metricCount` fields are metrics. Raw values, the strings that metrics were parsed from and the unavailable list follow. */
  readonly metricCount: number;
  readonly unavailable: readonly string[] | undefined;
  /** The units of metrics that are not in the built-in metric table, as the device last stated them. */
  units: Record<string, string> | undefined;
  /** The metrics whose raw values follow the metrics, in that order. */
  rawOf: readonly string[] | undefined;
  /** The decoded shape, if a stage has derived this one from it. */
  source: Shape | undefined;

  constructor(device: DeviceRow, stored: StoredFields, metricCount: number, unavailable?: readonly string[]) {
    this.device = device;
    const series = Object.keys(stored).map((name) => device.seriesOf(name));
    const isAll = series.length === device.series.length && series.every((row, at) => row === device.series[at]);
    this.series = isAll ? device.series : series;
    this.kinds = interned(Object.values(stored).map((value) => typeof value as ValueKind));
    this.metricCount = metricCount;
    this.unavailable = unavailable;
  }

  matches(stored: StoredFields): boolean {
    let at = 0;
    for (const name in stored) {
      if (this.series[at]?.name !== name || this.kinds[at] !== typeof stored[name]) return false;
      at++;
    }
    return at === this.series.length;
  }
}

/** A reading's fields as they are stored: its metrics, the raw strings they were parsed from, and the list of unavailable metrics. */
export type StoredFields = Readonly<Record<string, MetricValue>>;

const SHAPES_MAX = 16;
/** Limit on a device's cached series rows. It exceeds the most metric and text fields that a device may have; others go uncached. */
const SERIES_MAX = 2_100;

export class DeviceRow implements Row {
  static columns = 0;
  readonly cells: unknown[] = new Array(DeviceRow.columns);
  readonly site: string;
  readonly device: string;
  readonly key: string;
  /** The shard that the device's name hashes to. Messages from third-party firmware may arrive on another shard. */
  readonly shard: number;
  readonly isProbe: boolean;
  isDeleted = false;
  // The array is replaced on each addition, since `push` would reserve 16 more elements in each device.
  series: readonly SeriesRow[] = [];
  #shapes: readonly Shape[] = [];

  constructor(site: string, device: string) {
    this.site = site;
    this.device = device;
    this.key = deviceKey(site, device);
    this.shard = shardOf(site, device);
    this.isProbe = isProbe(device);
  }

  seriesOf(name: string): SeriesRow {
    const known = this.series.find((row) => row.name === name);
    if (known !== undefined) return known;
    const row = new SeriesRow(this, name);
    if (this.series.length < SERIES_MAX) this.series = this.series.concat([row]);
    return row;
  }

  shapeOf(stored: StoredFields, metricCount = Object.keys(stored).length, unavailable?: readonly string[]): Shape {
    const missing = unavailable?.join(' ');
    for (const shape of this.#shapes) {
      if (shape.metricCount === metricCount && shape.matches(stored) && shape.unavailable?.join(' ') === missing)
        return shape;
    }
    const shape = new Shape(this, stored, metricCount, unavailable);
    this.#shapes = [shape].concat(this.#shapes.slice(0, SHAPES_MAX - 1));
    return shape;
  }
}
