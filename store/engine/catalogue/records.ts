import { parseSeriesKey, type SeriesKey } from '../../../core/inputs/line-protocol/index.ts';
import type { HeadTable } from '../head/index.ts';
import type { Deletion } from '../read/index.ts';
import type { RollupBacklog } from '../rollup-backlog.ts';
import type { RollupState } from '../rollup-state.ts';
import type { Field, FieldType, Series } from '../types.ts';
import type { KeyIndex } from './key-index.ts';
import type { SeriesList } from './series-list.ts';
import type { Watches } from './watches.ts';

export interface DatabaseRecord {
  readonly id: number;
  readonly name: string;
  readonly policies: Map<string, PolicyRecord>;
  readonly backlog: RollupBacklog;
  readonly watches: Watches;
}

export interface PolicyRecord {
  readonly id: number;
  readonly name: string;
  readonly database: DatabaseRecord;
  durationNs: bigint;
  isDefault: boolean;
  readonly measurements: Map<string, MeasurementRecord>;
  /** Series by their keys as written in line protocol. */
  readonly keys: KeyIndex<SeriesRecord>;
}

export interface MeasurementRecord {
  readonly id: number;
  readonly name: string;
  readonly policy: PolicyRecord;
  readonly fields: Map<string, Field>;
  readonly seriesByKey: Map<string, SeriesRecord>;
  /** A cached, sorted list of the series in `seriesByKey`. It is cleared when a series is removed. */
  list: SeriesList | undefined;
  /** The next series id. Ids are never reused, so a dropped series' leftover points stay invisible. */
  nextSeries: number;
  /** In-memory points not yet flushed to chunk files, by era (eight-week time partition). */
  readonly tables: Map<number, HeadTable>;
  table: HeadTable | undefined;
  /** Cached field layouts of recent lines. */
  readonly layouts: Map<string, Layout>;
  deletions: Deletion[];
  rollup: RollupState | undefined;
}

export interface Layout {
  /** Each escaped name, with its `=`. */
  readonly names: readonly Uint8Array[];
  readonly types: readonly FieldType[];
  /** Field ids. */
  readonly places: readonly number[];
}

/** Only this many series per measurement cache their parsed tags, which take twice as much memory as the rest of a series' record. */
const PARSED_MAX = 10_000;

/** Reads tags directly from a series key, without building a map. The key must contain no escapes. */
class KeyTags {
  readonly #key: string;

  constructor(key: string) {
    this.#key = key;
  }

  get(name: string): string | undefined {
    const key = this.#key;
    for (let at = key.indexOf(',') + 1, next = 0; at > 0; at = next) {
      const equals = key.indexOf('=', at);
      next = key.indexOf(',', equals) + 1;
      if (equals === at + name.length && key.startsWith(name, at))
        return key.slice(equals + 1, next ? next - 1 : undefined);
    }
    return undefined;
  }

  has(name: string): boolean {
    return this.get(name) !== undefined;
  }

  *[Symbol.iterator](): Iterator<[string, string]> {
    const key = this.#key;
    for (let at = key.indexOf(',') + 1, next = 0; at > 0; at = next) {
      const equals = key.indexOf('=', at);
      next = key.indexOf(',', equals) + 1;
      yield [key.slice(at, equals), key.slice(equals + 1, next ? next - 1 : undefined)];
    }
  }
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

  get tags(): Series['tags'] {
    if (this.id >= PARSED_MAX && !this.key.includes('\\')) return new KeyTags(this.key);
    this.#tags ??= (parseSeriesKey(this.key) as SeriesKey).tags;
    return this.#tags;
  }
}

/** Call for each row that is appended to a series. */
export function noteWrite(series: SeriesRecord, era: number, offsetNs: number): void {
  series.version++;
  series.measurement.policy.database.watches.noteWrite(series, era, offsetNs);
}
