import { parseSeriesKey, type SeriesKey } from '../../../core/line-protocol/index.ts';
import type { FieldType, Series } from '../types.ts';
import type { MeasurementRecord } from './catalogue.ts';

/** Fields as they stand in a line, one after the other. */
export interface Layout {
  /** Each name as it is spelled, with the equals sign. */
  readonly names: readonly Uint8Array[];
  readonly types: readonly FieldType[];
  /** The fields' places in their measurement. */
  readonly places: readonly number[];
}

/** A series; its tags are taken apart when a query asks for them, since writing needs the key alone. */
export class SeriesRecord implements Series {
  readonly measurement: MeasurementRecord;
  readonly id: number;
  readonly key: string;
  /** The fields of its last line: most likely those of the next one. */
  layout: Layout | undefined;
  /** Changes with every point that is written or deleted. */
  version = 0;
  /** The time of a point that it had when it was last looked for one, in ms. */
  newestMs: number | undefined;
  #tags: ReadonlyMap<string, string> | undefined;

  constructor(measurement: MeasurementRecord, id: number, key: string) {
    this.measurement = measurement;
    this.id = id;
    this.key = key;
  }

  get tags(): ReadonlyMap<string, string> {
    this.#tags ??= (parseSeriesKey(this.key) as SeriesKey).tags;
    return this.#tags;
  }
}
