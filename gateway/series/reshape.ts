import { type MetricValue, rawFieldOf, storedMetrics } from '../../core/protocol/index.ts';
import { NONE, type ReadingBatch } from './batch.ts';
import { Shape } from './rows.ts';

/** A step of ingestion that rewrites readings after decoding, before anything else sees them. */
export interface Stage {
  /**
   * `index` is the batch's last reading. `atMs` is its receive time, corrected for later steps of the broker's clock. `formerKey` is
   * the device's key at that time, if it may have been renamed or merged since.
   */
  apply(batch: ReadingBatch, index: number, atMs: number, formerKey?: string): void;
  /** Whether the stage itself checks error values, such as -127 °C, in this metric of the device `key`. If so, decoding must keep them. */
  keepsMarker?(key: string, metric: string, atMs: number): boolean;
  /** Returns a promise if the next batch of the feed must wait for the stage. */
  ready?(): Promise<void> | undefined;
  /** For a stage that remembers readings: a copy with a separate memory. */
  fork?(): Stage;
}

export interface ShapeChange {
  /** Numeric metrics to add. */
  added?: readonly string[];
  /** Metrics to list as unavailable. Their values are removed. */
  unavailable?: readonly string[];
  /** Metrics whose present values are kept in their raw fields. */
  raw?: readonly string[];
  reasons?: ReadonlyMap<string, string>;
}

const SAMPLES = { number: 0, boolean: false, string: '' } as const;
let scratch = new Float64Array(64);
const LISTS_MAX = 1_000;
const lists = new Map<string, readonly number[]>();

/** Shares equal lists of field positions between devices, so that they stay in the processor's cache. */
export function interned(list: readonly number[]): readonly number[] {
  const key = list.join();
  if (!lists.has(key) && lists.size < LISTS_MAX) lists.set(key, list);
  return lists.get(key) ?? list;
}

/** Changes the fields of readings that have one shape. A stage builds it once, and keeps it in a cell of that shape. */
export class Reshape {
  readonly shape: Shape;
  /** For each new field, the old field that it copies, or NONE. */
  readonly #sources: readonly number[];
  readonly #unavailableText: string | undefined;

  constructor(from: Shape, { added = [], unavailable: lost = [], raw = [], reasons }: ShapeChange) {
    const names = from.series.map(({ name }) => name);
    const fields = names.map((name, field): [string, MetricValue] => [name, SAMPLES[from.kinds[field] ?? 'number']]);
    const metrics = fields.slice(0, from.metricCount).filter(([name]) => !lost.includes(name));
    for (const name of added) metrics.push([name, 0]);
    const others = fields.slice(from.metricCount, from.unavailable === undefined ? undefined : -1);
    const unavailable = lost.length === 0 ? from.unavailable : [...(from.unavailable ?? []), ...lost];
    const stored = storedMetrics({
      metrics: Object.fromEntries([...metrics, ...raw.map((name) => [rawFieldOf(name), 0]), ...others]),
      unavailable: unavailable?.slice(),
    });
    this.shape = new Shape(from.device, stored, metrics.length, unavailable);
    this.shape.source = from.source ?? from;
    this.shape.rawOf = raw.length === 0 ? from.rawOf : [...raw, ...(from.rawOf ?? [])];
    this.shape.reasons = reasons ? new Map([...(from.reasons ?? []), ...reasons]) : from.reasons;
    this.#sources = interned(
      this.shape.series.map(({ name }) => names.indexOf(raw.find((metric) => rawFieldOf(metric) === name) ?? name)),
    );
    this.#unavailableText = unavailable?.join(' ');
  }

  /** The position of a field among the new shape's values, or NONE. */
  fieldOf(name: string): number {
    return this.shape.series.findIndex((row) => row.name === name);
  }

  /** Rewrites the batch's last reading. The caller then sets the values of the added metrics. */
  apply(batch: ReadingBatch, index: number): void {
    const sources = this.#sources;
    const first = batch.valueAt[index] as number;
    const count = batch.valueCount - first;
    if (count > scratch.length) scratch = new Float64Array(2 * count);
    for (let field = 0; field < count; field++) scratch[field] = batch.values[first + field] as number;
    this.shape.units = batch.shapes[index]?.units;
    batch.pop();
    batch.add(this.shape);
    const { values } = batch;
    for (let field = 0; field < sources.length; field++) {
      const source = sources[field] as number;
      if (source !== NONE) values[first + field] = scratch[source] as number;
    }
    if (this.#unavailableText !== undefined)
      values[first + sources.length - 1] = batch.strings.push(this.#unavailableText) - 1;
  }
}

/** A reading's fields as they were decoded, before any stage. This allocates. */
export function decodedFields(batch: ReadingBatch, index: number): Record<string, MetricValue> {
  const { metrics } = batch.reading(index);
  const { source } = batch.shapes[index] as Shape;
  if (source === undefined) return metrics;
  const fields = source.series.map(({ name }) => [name, metrics[rawFieldOf(name)] ?? metrics[name]]);
  if (source.unavailable !== undefined) fields.push([source.series.at(-1)?.name, source.unavailable.join(' ')]);
  return Object.fromEntries(fields);
}
