import { Cache } from '../../core/base/structures/index.ts';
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

export type ValueKind = 'number' | 'boolean' | 'string';

/**
 * An ordered, typed field list. It is shared between a site's devices, and between gateways in one process, so `cells` may only cache data
 * derived from the list, never the state of a device or gateway.
 */
export class Layout implements Row {
  static columns = 0;
  readonly cells: unknown[] = new Array(Layout.columns);
  readonly site: string;
  /** The names of a reading's stored fields: its metrics, plus any extra fields, such as the strings that the metrics were parsed from. */
  readonly series: readonly { readonly name: string }[];
  readonly kinds: readonly ValueKind[];

  constructor(site: string, stored: StoredFields) {
    this.site = site;
    this.series = Object.keys(stored).map((name) => ({ name }));
    this.kinds = Object.values(stored).map((value) => typeof value as ValueKind);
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

const LAYOUT_CHARS_MAX = 4_096;
const layouts = new Cache<string, Layout>(1_000);
let lastLayout = new Layout('', {});

function layoutOf(site: string, stored: StoredFields): Layout {
  if (lastLayout.site === site && lastLayout.matches(stored)) return lastLayout;
  const layout = new Layout(site, stored);
  const key = JSON.stringify([site, Object.keys(stored), layout.kinds]);
  lastLayout = layouts.get(key) ?? layout;
  if (key.length <= LAYOUT_CHARS_MAX) layouts.set(key, lastLayout);
  return lastLayout;
}

/** The device and fields of a reading. A device's readings with the same fields share one Shape. */
export class Shape implements Row {
  static columns = 0;
  readonly cells: unknown[] = new Array(Shape.columns);
  readonly device: DeviceRow;
  readonly layout: Layout;
  /** The first `metricCount` fields are metrics. Raw values, the strings that metrics were parsed from and the unavailable list follow. */
  readonly metricCount: number;
  readonly unavailable: readonly string[] | undefined;
  /** The units of metrics that are not in the built-in metric table, as the device last stated them. */
  units: Record<string, string> | undefined;
  /** The metrics whose raw values follow the metrics, in that order. */
  rawOf: readonly string[] | undefined;
  /** Why metrics with a raw value are unavailable, unless that is their valid range. Empty if decoding has reported it. */
  reasons: ReadonlyMap<string, string> | undefined;
  /** The decoded shape, if a stage has derived this one from it. */
  source: Shape | undefined;

  constructor(device: DeviceRow, stored: StoredFields, metricCount: number, unavailable?: readonly string[]) {
    this.device = device;
    this.layout = layoutOf(device.site, stored);
    this.metricCount = metricCount;
    this.unavailable = unavailable;
  }

  get series(): Layout['series'] {
    return this.layout.series;
  }

  get kinds(): Layout['kinds'] {
    return this.layout.kinds;
  }
}

/** A reading's fields as they are stored: its metrics, the raw strings they were parsed from, and the list of unavailable metrics. */
export type StoredFields = Readonly<Record<string, MetricValue>>;

const SHAPES_MAX = 16;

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
  /** Newest first. Most devices have one shape, which needs no array. */
  #shapes: Shape | readonly Shape[] = [];

  constructor(site: string, device: string) {
    // Reuses one string for the site's name to save memory, since each parsed topic has its own copy.
    this.site = site === lastLayout.site ? lastLayout.site : site;
    this.device = device;
    this.key = deviceKey(site, device);
    this.shard = shardOf(site, device);
    this.isProbe = isProbe(device);
  }

  shapeOf(stored: StoredFields, metricCount = Object.keys(stored).length, unavailable?: readonly string[]): Shape {
    const missing = unavailable?.join(' ');
    const shapes = this.#shapes instanceof Shape ? [this.#shapes] : this.#shapes;
    for (const shape of shapes) {
      if (shape.metricCount === metricCount && shape.layout.matches(stored) && shape.unavailable?.join(' ') === missing)
        return shape;
    }
    const shape = new Shape(this, stored, metricCount, unavailable);
    this.#shapes = shapes.length === 0 ? shape : [shape].concat(shapes.slice(0, SHAPES_MAX - 1));
    return shape;
  }
}
