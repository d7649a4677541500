import { shardOfReading } from '../../../core/protocol/index.ts';
import { CHANGE_SPANS_MIN, CHANGES_MAX, type Changes, type DeviceChange } from './changes.ts';

const MINUTE_MS = 60_000;
/** Metrics of devices that are followed at once; beyond, new ones are not, and counted. */
const FOLLOWED_MAX = 100_000;
/** Looks are kept of each of the last ten minutes, and of each fifth minute of the last hour. */
const FINE_MIN = 10;
const COARSE_MIN = 5;
const SILENT_MIN = 60;

interface Followed {
  shard: number;
  place: number;
  heardMinute: number;
}

/** The values as they were at a minute, each at its place. */
interface Look {
  minute: number;
  values: Float64Array;
}

/** Follows the newest values of the devices that a gateway owns, and tells which changed most. Of a device that is new, since it came. */
export class DeviceChanges {
  /** By series and device. */
  readonly #followed = new Map<string, Map<string, Followed>>();
  #count = 0;
  readonly #free: number[] = [];
  #values = new Float64Array(1_024).fill(Number.NaN);
  /** The oldest first. */
  #looks: Look[] = [];
  /** Values of devices beyond those that can be followed. */
  unfollowed = 0;

  /** `key`: the series that the value belongs to. */
  note(key: string, { site, device, shard }: Parameters<typeof shardOfReading>[0], value: number, nowMs: number): void {
    let devices = this.#followed.get(key);
    if (devices === undefined) {
      devices = new Map();
      this.#followed.set(key, devices);
    }
    let followed = devices.get(device);
    if (followed === undefined) {
      if (this.#count >= FOLLOWED_MAX) {
        this.unfollowed++;
        return;
      }
      followed = { shard: shardOfReading({ site, device, shard }), place: this.#newPlace(), heardMinute: 0 };
      devices.set(device, followed);
      this.#count++;
    }
    followed.heardMinute = minuteOf(nowMs);
    this.#values[followed.place] = value;
  }

  /** The shards have other owners, who follow their devices. */
  forget(shards: ReadonlySet<number>): void {
    this.#forgetIf(({ shard }) => shards.has(shard));
  }

  /** To be called once a minute. What changed most, by series. */
  look(nowMs: number): Map<string, Changes> {
    const minute = minuteOf(nowMs);
    this.#forgetIf(({ heardMinute }) => heardMinute < minute - SILENT_MIN);
    const bySeries = new Map<string, Changes>();
    const begins = CHANGE_SPANS_MIN.map((span) => this.#looks.findLastIndex((look) => look.minute <= minute - span));
    for (const [key, devices] of this.#followed) {
      bySeries.set(
        key,
        begins.map((begin) => this.#greatest(devices, Math.max(0, begin))),
      );
    }
    this.#looks = this.#looks.filter((look) => isKept(look.minute, minute));
    this.#looks.push({ minute, values: this.#values.slice() });
    return bySeries;
  }

  /** The devices that changed most since a look, the greatest change first. */
  #greatest(devices: ReadonlyMap<string, Followed>, begin: number): DeviceChange[] {
    const greatest: DeviceChange[] = [];
    let least = 0;
    for (const [device, { place }] of devices) {
      const from = this.#valueSince(place, begin);
      const to = this.#values[place] as number;
      const size = from === undefined ? 0 : Math.abs(to - from);
      if (from === undefined || size <= least) continue;
      const at = greatest.findIndex((other) => Math.abs(other.to - other.from) < size);
      greatest.splice(at < 0 ? greatest.length : at, 0, { device, from, to });
      if (greatest.length > CHANGES_MAX) greatest.pop();
      const last = greatest.length === CHANGES_MAX ? greatest.at(-1) : undefined;
      least = last === undefined ? 0 : Math.abs(last.to - last.from);
    }
    return greatest;
  }

  /** The first that is known from that look on. */
  #valueSince(place: number, begin: number): number | undefined {
    for (let at = begin; at < this.#looks.length; at++) {
      const value = this.#looks[at]?.values[place];
      if (value !== undefined && !Number.isNaN(value)) return value;
    }
    return undefined;
  }

  #newPlace(): number {
    const place = this.#free.pop() ?? this.#count;
    if (place >= this.#values.length) {
      const grown = new Float64Array(2 * this.#values.length).fill(Number.NaN);
      grown.set(this.#values);
      this.#values = grown;
    }
    return place;
  }

  #forgetIf(isForgotten: (followed: Followed) => boolean): void {
    for (const [key, devices] of this.#followed) {
      for (const [device, followed] of devices) {
        if (!isForgotten(followed)) continue;
        devices.delete(device);
        this.#count--;
        this.#free.push(followed.place);
        for (const values of [this.#values, ...this.#looks.map((look) => look.values)]) {
          values[followed.place] = Number.NaN;
        }
      }
      if (devices.size === 0) this.#followed.delete(key);
    }
  }
}

function isKept(lookMinute: number, minute: number): boolean {
  const age = minute - lookMinute;
  return age < FINE_MIN || (age < SILENT_MIN + COARSE_MIN && lookMinute % COARSE_MIN === 0);
}

const minuteOf = (ms: number): number => Math.floor(ms / MINUTE_MS);
