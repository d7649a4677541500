import { parseSeriesKey, type SeriesKey } from '../../../core/line-protocol/index.ts';
import type { FieldType, Series } from '../types.ts';
import type { MeasurementRecord } from './catalogue.ts';

export interface Layout {
  /** Each escaped name, with its `=`. */
  readonly names: readonly Uint8Array[];
  readonly types: readonly FieldType[];
  /** Field ids. */
  readonly places: readonly number[];
}

/** Tags are parsed lazily, since writes need only the key. */
export class SeriesRecord implements Series {
  readonly measurement: MeasurementRecord;
  readonly id: number;
  readonly key: string;
  /** The last line's layout, as a guess for the next. */
  layout: Layout | undefined;
  /** Incremented by every write or deletion in this series, so that cached values can be invalidated. */
  version = 0;
  /** The newest point's time, as cached by the last expiry check. */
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
