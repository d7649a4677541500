import { DAY_MS, inBuckets, type Span, union } from '../../../core/base/time/index.ts';
import type { WatchRequest } from '../../../core/clients/store-client/index.ts';
import { parseSeriesKey, type SeriesKey } from '../../../core/inputs/line-protocol/index.ts';
import { MEASUREMENTS, ROLLUP_BUCKET_MS } from '../../../core/protocol/index.ts';
import { ERA_S } from '../era.ts';
import type { Change } from '../journal/record.ts';
import { ALL_TIME, type RollupBacklog } from '../rollup-backlog.ts';
import type { StoredWatch } from '../types.ts';
import { WriteHistory } from './write-history.ts';

interface WrittenSeries {
  readonly key: string;
  readonly measurement: {
    readonly name: string;
    readonly policy: { readonly isDefault: boolean; readonly database: { readonly backlog: RollupBacklog } };
  };
}

type Tags = WatchRequest['tags'];

const NS_PER_MS = 1_000_000;
/** The most days in a watch's `written` map. Beyond this, the map is merged into the watch's `changed` time ranges and cleared. */
const DAYS_MAX = 1_024;

/** The write history is logged and saved as a watch with these tags, which no site can have. */
export const HISTORY_TAGS: Tags = { site: '$consumers' };

export interface Watch extends StoredWatch {
  /** The changed time ranges that a client has fetched with a `take` request and is still processing. `token` identifies that request. */
  taken: Span[];
  token?: string;
  /** Writes that are not in `changed` yet, by day. */
  written: Map<number, Span>;
}

const deviceKeyOf = (site?: string, device?: string): string => JSON.stringify([site, device]);

/**
 * A database's watches. A watch tracks the time ranges in which a meter's readings have changed, so that a client can recompute the meter's
 * consumption. It also holds the state that the client last saved.
 */
export class Watches {
  /** The JSON of the last `snapshot()` that the catalogue queued for saving, so that unchanged watches are not saved again. */
  stored: string | undefined;
  /** Exists while the site has consumers. */
  history: WriteHistory | undefined;
  readonly #byDevice = new Map<string, Watch[]>();
  #bySeries = new WeakMap<WrittenSeries, Watch[]>();

  get all(): Watch[] {
    return [...this.#byDevice.values()].flat();
  }

  find({ site, device, metric, unit }: Tags): Watch | undefined {
    return this.#of(site, device).find(({ tags }) => tags.metric === metric && tags.unit === unit);
  }

  put(stored: StoredWatch): Watch {
    const known = this.find(stored.tags);
    const watch = { ...stored, state: stored.state ?? known?.state, taken: [], written: new Map() };
    if (known !== undefined) return Object.assign(known, watch);
    this.#byDevice.getOrInsertComputed(deviceKeyOf(stored.tags.site, stored.tags.device), () => []).push(watch);
    this.#bySeries = new WeakMap();
    return watch;
  }

  /** Loads what `snapshot` returned, or a logged change has. */
  load(stored: StoredWatch): void {
    if (stored.tags.site === HISTORY_TAGS.site) this.history = new WriteHistory(stored.state as string);
    else this.put(stored);
  }

  forget(tags: Tags): void {
    if (tags.site === HISTORY_TAGS.site) this.history = undefined;
    const [key, gone] = [deviceKeyOf(tags.site, tags.device), this.find(tags)];
    const left = this.#of(tags.site, tags.device).filter((watch) => watch !== gone);
    if (left.length > 0) this.#byDevice.set(key, left);
    else this.#byDevice.delete(key);
    this.#bySeries = new WeakMap();
  }

  /** Records a written reading as a change; this is a hot path. Rollups that the store writes itself are ignored. */
  noteWrite(series: WrittenSeries, era: number, offsetNs: number): void {
    if (this.#byDevice.size === 0 && this.history === undefined) return;
    const { name, policy } = series.measurement;
    if (name !== MEASUREMENTS.reading || policy.database.backlog.isWriting) return;
    const atMs = era * ERA_S * 1_000 + (offsetNs - (offsetNs % NS_PER_MS)) / NS_PER_MS;
    if (policy.isDefault) this.history?.note(series.key, atMs);
    if (this.#byDevice.size === 0) return;
    const day = Math.floor(atMs / DAY_MS);
    for (const watch of this.#bySeries.get(series) ?? this.#lookUp(series)) {
      const span = watch.written.get(day);
      if (span === undefined) {
        if (watch.written.set(day, [atMs, atMs + 1]).size > DAYS_MAX) changesOf(watch);
      } else if (atMs < span[0]) span[0] = atMs;
      else if (atMs >= span[1]) span[1] = atMs + 1;
    }
  }

  noteChange(change: Change): void {
    if (change.type === 'watched' && change.saved) this.load(change.saved);
    else if (change.type === 'watched') this.forget(change.tags);
    if (change.type === 'moveHours')
      for (const device of [undefined, change.from, change.to])
        this.invalidate(this.#of(change.site, device), change.span);
    if (change.type === 'dropMeasurement') this.#noteDeletion(change.name);
    if (change.type === 'dropSeries') this.#noteDeletion(change.measurement, change.keys);
    if (change.type === 'dropMeasurement' && change.name === MEASUREMENTS.reading)
      this.history?.noteRemoval(undefined, ALL_TIME);
    if (change.type === 'dropSeries' && change.measurement === MEASUREMENTS.reading)
      this.history?.noteRemoval(change.keys, ALL_TIME);
    if (change.type !== 'deleteRange') return;
    const span: Span = [Number(change.fromNs) / NS_PER_MS - 1, Number(change.toNs) / NS_PER_MS + 1];
    this.#noteDeletion(change.measurement, change.keys, span);
    // A change with `rewrite` is a step of an edit, which consumers get from the site's edit log.
    if (change.measurement === MEASUREMENTS.reading && change.rewrite === undefined)
      this.history?.noteRemoval(change.keys, [Math.floor(span[0]) + 1, Math.floor(span[1])]);
  }

  /** Records the deletion of readings, or of the consumption data computed from them. Without `keys`, it concerns all series. */
  #noteDeletion(measurement: string, keys?: readonly string[], span = ALL_TIME): void {
    const isReading = measurement === MEASUREMENTS.reading;
    if (this.#byDevice.size === 0 || !(isReading || measurement === MEASUREMENTS.consumptionInput)) return;
    const watches = keys?.flatMap((key) => {
      const tags = Object.fromEntries((parseSeriesKey(key) as SeriesKey).tags ?? []) as Tags;
      return isReading ? this.#of(tags.site, tags.device) : (this.find(tags) ?? []);
    });
    this.invalidate(watches, span);
  }

  /** Marks a time range as changed. It is widened to whole hours, since their rollups change too. */
  invalidate(watches = this.all, [fromMs, toMs] = ALL_TIME): void {
    const hours = inBuckets([[Math.max(fromMs, ALL_TIME[0]), Math.min(toMs, ALL_TIME[1])]], ROLLUP_BUCKET_MS['1h']);
    for (const watch of watches) watch.changed = union(watch.changed, hours);
  }

  snapshot(): StoredWatch[] {
    const history = this.history ? [{ tags: HISTORY_TAGS, changed: [], state: this.history.save() }] : [];
    return [...this.all.map((watch) => storedOf(watch, watch.taken)), ...history];
  }

  #of(site?: string, device?: string): Watch[] {
    return this.#byDevice.get(deviceKeyOf(site, device)) ?? [];
  }

  #lookUp(series: WrittenSeries): Watch[] {
    // Parses the key instead of reading `series.tags`, which would cache the parsed tags and so use memory for each series.
    const tags = (parseSeriesKey(series.key) as SeriesKey).tags;
    const [ofSite, own] = [this.#of(tags.get('site')), this.#of(tags.get('site'), tags.get('device') ?? '')];
    const watches = own.length > 0 ? [...ofSite, ...own] : ofSite;
    this.#bySeries.set(series, watches);
    return watches;
  }
}

/** Merges `written` into `changed`, and returns the result: the time ranges changed since a client's last `take` request. */
export function changesOf(watch: Watch): Span[] {
  watch.changed = union(watch.changed, [...watch.written.values()]);
  watch.written.clear();
  return watch.changed;
}

export function storedOf(watch: Watch, undone: Span[]): StoredWatch {
  const { taken, token, written, ...stored } = watch;
  return { ...stored, changed: union(changesOf(watch), undone) };
}
