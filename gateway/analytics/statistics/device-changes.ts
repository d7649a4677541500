import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import { MINUTE_MS } from '../../../core/base/time/units.ts';
import { CHANGE_SPANS_MIN, CHANGES_MAX } from '../../../core/protocol/fleet-query/query.ts';
import { SHARD_COUNT } from '../../../core/protocol/index.ts';
import { Column, Layout, NONE, Shape } from '../../series/index.ts';
import type { Changes, DeviceChange } from './changes.ts';
import { seriesKey } from './places.ts';

/** Limit on tracked device metrics; further ones are skipped and counted. */
const FOLLOWED_MAX = 5 * DEVICES_MAX;
/** Snapshots are kept for each of the last ten minutes, and every fifth minute of the last hour. */
const FINE_MIN = 10;
const COARSE_MIN = 5;
const SILENT_MIN = 60;

/**
 * For each Shape (a device's list of metrics), caches the metrics' indexes into the value arrays. Consecutive indexes are cached as one
 * number, the first index.
 */
const PLACES = new Column<Shape, number | number[]>(Shape);
const GENERATION = new Column<Shape, number>(Shape);
const KEYS = new Column<Layout, string[]>(Layout);

/** A snapshot of all values, by array index. */
interface Snapshot {
  minute: number;
  values: Float64Array;
}

/** Tracks the latest values of a gateway's devices, and ranks them by change. A new device is measured from its first snapshot. */
export class DeviceChanges {
  /** Indexes into the arrays below, by series and device. Kept here since the series table evicts rows at a lower device count. */
  readonly #places = new Map<string, Map<string, number>>();
  /** Grows whenever an index is freed, which invalidates the indexes cached in rows. */
  #generation = 0;
  readonly #values: number[] = [];
  /** For each value, its minute and shard packed into one number: minute * SHARD_COUNT + shard. */
  readonly #heard: number[] = [];
  readonly #free: number[] = [];
  /** Oldest first. */
  #snapshots: Snapshot[] = [];
  /** Counts the values skipped because FOLLOWED_MAX device metrics were already tracked. */
  unfollowed = 0;

  get usage(): { used: number; max: number } {
    return { used: this.#values.length - this.#free.length, max: FOLLOWED_MAX };
  }

  /** Records the numeric fields of a reading as its device's latest values. The reading's values start at `values[at]`. */
  note(shape: Shape, shard: number, values: ArrayLike<number>, at: number, nowMs: number): void {
    const places = GENERATION.get(shape) === this.#generation ? PLACES.get(shape)! : this.#placesOf(shape);
    for (let field = 0; field < shape.metricCount; field++) {
      if (shape.kinds[field] !== 'number') continue;
      const place = typeof places === 'number' ? places + field : (places[field] as number);
      if (place === NONE) this.unfollowed++;
      else {
        this.#heard[place] = minuteOf(nowMs) * SHARD_COUNT + shard;
        this.#values[place] = values[at + field] as number;
      }
    }
  }

  /** Stops tracking the devices of these shards. Call it when the shards move to other gateways. */
  forget(shards: ReadonlySet<number>): void {
    this.#forgetIf((heard) => shards.has(heard % SHARD_COUNT));
  }

  /** Moves a renamed device's tracked values to its new name. If both names have a metric, the more recently received value is kept. */
  move(site: string, from: string, to: string): void {
    for (const [key, places] of this.#places) {
      const [place, other] = [places.get(from), places.get(to)];
      if (place === undefined || !key.startsWith(`${site}/`)) continue;
      places.set(to, place).delete(from);
      if (other === undefined) continue;
      if (Math.floor(this.#heard[other]! / SHARD_COUNT) >= Math.floor(this.#heard[place]! / SHARD_COUNT))
        for (const each of [this.#values, this.#heard]) each[place] = each[other]!;
      this.#release(other);
    }
    this.#generation++;
  }

  #release(place: number): void {
    this.#free.push(place);
    this.#values[place] = Number.NaN;
    for (const { values } of this.#snapshots) values[place] = Number.NaN;
  }

  /** Call once a minute. Takes a snapshot, and returns the largest changes by series. */
  snapshot(nowMs: number): Map<string, Changes> {
    const minute = minuteOf(nowMs);
    this.#forgetIf((heard) => heard < (minute - SILENT_MIN) * SHARD_COUNT);
    const begins = CHANGE_SPANS_MIN.map((span) =>
      this.#snapshots.findLastIndex((snapshot) => snapshot.minute <= minute - span),
    );
    const bySeries = new Map<string, Changes>();
    for (const [key, places] of this.#places) {
      bySeries.set(
        key,
        begins.map((begin) => this.#greatest(places, Math.max(0, begin))),
      );
    }
    this.#snapshots = this.#snapshots.filter((snapshot) => isKept(snapshot.minute, minute));
    this.#snapshots.push({ minute, values: new Float64Array(this.#values) });
    return bySeries;
  }

  #greatest(places: ReadonlyMap<string, number>, begin: number): DeviceChange[] {
    const greatest: DeviceChange[] = [];
    let least = 0;
    places.forEach((place, device) => {
      const from = this.#valueSince(place, begin);
      const to = this.#values[place] as number;
      const size = from === undefined ? 0 : Math.abs(to - from);
      if (from === undefined || size <= least) return;
      const at = greatest.findIndex((other) => Math.abs(other.to - other.from) < size);
      greatest.splice(at < 0 ? greatest.length : at, 0, { device, from, to });
      if (greatest.length > CHANGES_MAX) greatest.pop();
      const last = greatest.length === CHANGES_MAX ? greatest.at(-1) : undefined;
      least = last === undefined ? 0 : Math.abs(last.to - last.from);
    });
    return greatest;
  }

  #valueSince(place: number, begin: number): number | undefined {
    for (let at = begin; at < this.#snapshots.length; at++) {
      const value = this.#snapshots[at]?.values[place];
      if (value !== undefined && !Number.isNaN(value)) return value;
    }
    return undefined;
  }

  #placesOf(shape: Shape): number | number[] {
    const { layout, series, kinds, metricCount, device: row } = shape;
    const keys = KEYS.get(layout) ?? series.map(({ name }) => seriesKey(row.site, name));
    const places = KEYS.set(layout, keys)
      .slice(0, metricCount)
      .map((key, field) => (kinds[field] === 'number' ? this.#follow(key, row.device) : NONE));
    const [first = NONE] = places;
    GENERATION.set(shape, this.#generation);
    return PLACES.set(shape, places.every((place, field) => place === first + field) ? first : places);
  }

  #follow(key: string, device: string): number {
    const places = this.#places.get(key) ?? new Map<string, number>();
    const place = places.get(device) ?? this.#free.pop() ?? this.#values.length;
    if (place >= FOLLOWED_MAX) return NONE;
    if (place === this.#values.length) this.#values.push(Number.NaN);
    this.#places.set(key, places.set(device, place));
    return place;
  }

  #forgetIf(isForgotten: (heard: number) => boolean): void {
    const freeBefore = this.#free.length;
    for (const [key, places] of this.#places) {
      for (const [device, place] of places) {
        if (!isForgotten(this.#heard[place] as number)) continue;
        places.delete(device);
        this.#release(place);
      }
      if (places.size === 0) this.#places.delete(key);
    }
    if (this.#free.length > freeBefore) this.#generation++;
  }
}

function isKept(lookMinute: number, minute: number): boolean {
  const age = minute - lookMinute;
  return age < FINE_MIN || (age < SILENT_MIN + COARSE_MIN && lookMinute % COARSE_MIN === 0);
}

const minuteOf = (ms: number): number => Math.floor(ms / MINUTE_MS);
