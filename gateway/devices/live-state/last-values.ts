import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import { type Clock, OnDemandTimer } from '../../../core/base/time/index.ts';
import type { MetricValue } from '../../../core/protocol/index.ts';
import { type BatteryScale, mayBeBattery, nextScale } from '../../series/index.ts';
import { CHANGE, type LiveDevice } from '../registry/index.ts';
import { BATTERY_PREFIX, metricLeaf, RAW_PREFIX, SEEN_LEAF, TYPE_PREFIX } from './places.ts';

/** Once this many devices have unwritten values, any further device is written immediately. It is above the device registry's limit. */
const PENDING_MAX = 1.25 * DEVICES_MAX;
/**
 * A periodic flush is split into at most `perInterval` slices of `devicesMin` or more devices, spread over the write interval. Writing a
 * large fleet at once would block the event loop and delay MQTT acknowledgements.
 */
const SLICES = { devicesMin: 250, perInterval: 25 };
/** `refresh` does nothing if more devices than this are pending, so that a query cannot cause a large write. */
const REFRESHED_MAX = 1_000;
/** Without peers, changing numbers are written only this often. A longer interval would cause false `silent` alerts after a crash. */
const ALONE_MS = 30_000;
/** The write interval without peers. It is at least 1 ms per device, which limits the writes to 1,000 devices a second. */
const aloneMs = (devices: number): number => Math.max(ALONE_MS, devices);
/** Write deadlines are aligned to this grid, so that devices share a disk sync. A device may be written up to this much early. */
const GRID_MS = 10_000;
/** A battery value of at least this is clearly a percentage and not a voltage, so the gateway need not save which of the two it is. */
const PLAIN_PERCENT = 10;

/**
 * How much more than ALONE_MS the saved last-seen times may lag after a restart, because a large fleet is saved less often. Returns 0 once
 * the gateway has been up long enough for the affected devices to reconnect and report.
 */
export function restartLagMs(devices: number, uptimeMs: number): number {
  return uptimeMs < aloneMs(devices) + ALONE_MS ? aloneMs(devices) - ALONE_MS : 0;
}

export interface LastValuesOptions {
  clock: Clock;
  intervalMs: number;
  /** Whether no other gateway or site reads the state. */
  isAlone: () => boolean;
  /** Writes one field (`leaf`) of a device's CRDT document, whose `key` is `site/device`. */
  write: (key: string, leaf: string, value: MetricValue | null | undefined) => void;
  /** Called while the CRDT state still has the device's previous last-seen time. */
  beforeWrite?: (device: LiveDevice) => void;
  read?: (key: string, leaf: string) => unknown;
  onWritten?: (device: LiveDevice) => void;
  onFlushed?: () => void;
  onRefused: (error: unknown) => void;
}

/**
 * Copies the changed devices' latest values from the registry to the CRDT state, once per interval. On a lone gateway that copy
 * only has to survive a restart, so a device that reports often is written less often, and a reader calls `refresh` first.
 */
export class LastValues {
  readonly #options: LastValuesOptions;
  readonly #pending = new Map<string, LiveDevice>();
  /** The groups of devices that the current periodic flush has yet to write, one each time `#sliceTimer` fires. */
  readonly #slices: LiveDevice[][] = [];
  readonly #sliceTimer: OnDemandTimer;
  readonly #timer: OnDemandTimer;
  #completeMs = Number.NEGATIVE_INFINITY;

  constructor(options: LastValuesOptions) {
    this.#options = options;
    this.#timer = new OnDemandTimer(options.clock, options.intervalMs, () => this.#flushDue(), 'coarse');
    this.#sliceTimer = new OnDemandTimer(options.clock, options.intervalMs / SLICES.perInterval, () =>
      this.#writeSlice(),
    );
  }

  stop(): void {
    this.#timer.cancel();
    this.#sliceTimer.cancel();
    this.flush();
  }

  /** Queues a device's values for writing. `change` is a bit mask of CHANGE flags. */
  note(device: LiveDevice, change: number): void {
    // Writes a changed boolean, string or availability at the next flush, since a switch or a mode may not be reported again for
    // days.
    if (change & CHANGE.state) device.savedMs = Number.NEGATIVE_INFINITY;
    this.#timer.arm();
    if (device.isUnsaved) return;
    const { key } = device.row;
    // If the registry evicted the device and added it again, its previous LiveDevice may still be pending, and is written first.
    if (this.#pending.has(key)) this.flush(key);
    device.isUnsaved = true;
    if (this.#pending.set(key, device).size >= PENDING_MAX) this.flush(key);
  }

  /** Has the next periodic flush write the pending values of the device `key` (`site/device`), also on a gateway without peers. */
  writeSoon(key: string): void {
    const device = this.#pending.get(key);
    if (device !== undefined) device.savedMs = Number.NEGATIVE_INFINITY;
  }

  /** Schedules a flush even if no value has changed, so that `onFlushed` runs. */
  flushSoon(): void {
    this.#timer.arm();
  }

  /** On a gateway without peers, writes a small fleet's pending values, so that the CRDT state lags by at most one interval. */
  refresh(): void {
    const { clock, intervalMs, isAlone } = this.#options;
    if (this.#pending.size > REFRESHED_MAX) return;
    if (isAlone() && clock.monotonicMs() - this.#completeMs >= intervalMs) this.flush();
  }

  /**
   * Returns the device `key` (`site/device`) if it has values not yet written to the CRDT state. Always undefined on a gateway with peers.
   */
  unsaved(key: string): LiveDevice | undefined {
    return this.#options.isAlone() ? this.#pending.get(key) : undefined;
  }

  /** Writes the pending values of the device `key` (`site/device`), or of all devices if no key is given. */
  flush(key?: string): void {
    if (key === undefined) this.#completeMs = this.#options.clock.monotonicMs();
    this.#write(key === undefined ? this.#pending.values() : [this.#pending.get(key)]);
  }

  flushShards(shards: ReadonlySet<number>): void {
    this.#write([...this.#pending.values()].filter(({ shard }) => shards.has(shard)));
  }

  #flushDue(): void {
    const { clock, isAlone } = this.#options;
    const gridMs = Math.ceil(clock.monotonicMs() / GRID_MS) * GRID_MS;
    const dueMs = isAlone() ? gridMs - aloneMs(this.#pending.size) : Number.POSITIVE_INFINITY;
    const due: LiveDevice[] = [];
    if (this.#slices.length === 0)
      for (const device of this.#pending.values()) if (device.savedMs <= dueMs) due.push(device);
    const size = Math.max(SLICES.devicesMin, Math.ceil(due.length / SLICES.perInterval));
    for (let at = 0; at < due.length; at += size) this.#slices.push(due.slice(at, at + size));
    this.#writeSlice();
  }

  #writeSlice(): void {
    this.#write(this.#slices.shift() ?? []);
    if (this.#slices.length > 0) this.#sliceTimer.arm();
    if (this.#pending.size > 0) this.#timer.arm();
  }

  #write(devices: Iterable<LiveDevice | undefined>): void {
    const { clock, write, beforeWrite, onWritten, onRefused, onFlushed } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const device of devices) {
      if (!device?.isUnsaved) continue;
      const { key } = device.row;
      this.#pending.delete(key);
      device.isUnsaved = false;
      device.savedMs = nowMs;
      try {
        beforeWrite?.(device);
        device.takeUnsaved((name, value) => {
          if (value === null) this.#keepType(device, name);
          else if (typeof value === 'number' && mayBeBattery(name)) this.#keepScale(key, name, value);
          write(key, metricLeaf(name), value);
          if (device.hasRawValues) write(key, RAW_PREFIX + name, device.rawValue(name));
        });
        if (device.lastSeenMs !== undefined) write(key, SEEN_LEAF, Math.round(device.lastSeenMs));
        onWritten?.(device);
      } catch (error) {
        onRefused(error);
      }
    }
    onFlushed?.();
  }

  /** Saves whether a battery reports percent or volts, since a low value is ambiguous after a restart. Call it before writing the value. */
  #keepScale(key: string, name: string, value: number): void {
    const { read, write } = this.#options;
    const known = read?.(key, BATTERY_PREFIX + name) as BatteryScale | undefined;
    const scale = nextScale(nextScale(known, name, read?.(key, metricLeaf(name))), name, value);
    const isObvious = known === undefined && nextScale(undefined, name, value) === 'percent' && value >= PLAIN_PERCENT;
    if (scale !== known && !isObvious) write(key, BATTERY_PREFIX + name, scale);
  }

  /** Saves the type of a value that null is about to replace, since discovery needs it after a restart. */
  #keepType(device: LiveDevice, name: string): void {
    const { read, write } = this.#options;
    const last = device.samples()[name] ?? read?.(device.row.key, metricLeaf(name)) ?? undefined;
    if (last !== undefined)
      write(device.row.key, TYPE_PREFIX + name, typeof last === 'number' ? undefined : typeof last);
  }
}
