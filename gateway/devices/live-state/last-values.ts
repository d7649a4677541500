import { DEVICES_MAX } from '../../../core/process/index.ts';
import type { MetricValue } from '../../../core/protocol/index.ts';
import { type Clock, OnDemandTimer } from '../../../core/time/index.ts';
import { type BatteryScale, mayBeBattery, nextScale } from '../../series/index.ts';
import { CHANGE, DeviceQueue, type LiveDevice } from '../registry/index.ts';
import { BATTERY_PREFIX, metricLeaf, RAW_PREFIX, SEEN_LEAF, TYPE_PREFIX } from './places.ts';

/** All pending devices are written immediately at this count, which is above the device registry's limit. */
const PENDING_MAX = 1.25 * DEVICES_MAX;
/** Without peers, changing numbers are written only this often. A longer interval would cause false `silent` alerts after a crash. */
const ALONE_MS = 30_000;
/** A percentage from here up cannot be taken for a voltage, so its scale is not worth a leaf. */
const PLAIN_PERCENT = 10;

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
  readonly #pending = new DeviceQueue('save');
  readonly #timer: OnDemandTimer;
  #completeMs = Number.NEGATIVE_INFINITY;

  constructor(options: LastValuesOptions) {
    this.#options = options;
    this.#timer = new OnDemandTimer(options.clock, options.intervalMs, () => this.#flushDue());
  }

  stop(): void {
    this.#timer.cancel();
    this.flush();
  }

  /** Queues a device's values for writing. `change` is a bit mask of CHANGE flags. */
  note(device: LiveDevice, change: number): void {
    // Writes a changed boolean, string or availability at the next flush, since a switch or a mode may not be reported again for
    // days.
    if (change & CHANGE.state) device.savedMs = Number.NEGATIVE_INFINITY;
    this.#pending.add(device);
    this.#timer.arm();
    if (this.#pending.size >= PENDING_MAX) this.flush();
  }

  /** Schedules a flush even if no value has changed, so that `onFlushed` runs. */
  flushSoon(): void {
    this.#timer.arm();
  }

  /** On a gateway without peers, writes the pending values, so that the CRDT state lags by at most one interval. */
  refresh(): void {
    const { clock, intervalMs, isAlone } = this.#options;
    if (isAlone() && clock.monotonicMs() - this.#completeMs >= intervalMs) this.flush();
  }

  /** The last-seen times that may not have been written to the CRDT state yet, by `site/device`. */
  unsavedSeenMs(): Map<string, number | undefined> {
    const devices = this.#options.isAlone() ? this.#pending.waiting : [];
    return new Map(devices.map(({ row, lastSeenMs }) => [row.key, lastSeenMs]));
  }

  flush(): void {
    this.#completeMs = this.#options.clock.monotonicMs();
    this.#write(this.#pending.take());
  }

  #flushDue(): void {
    const { clock, isAlone } = this.#options;
    const dueMs = isAlone() ? clock.monotonicMs() - ALONE_MS : Number.POSITIVE_INFINITY;
    this.#write(this.#pending.takeIf(({ savedMs }) => savedMs <= dueMs));
    if (this.#pending.size > 0) this.#timer.arm();
  }

  #write(devices: readonly LiveDevice[]): void {
    const { clock, write, beforeWrite, onWritten, onRefused, onFlushed } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const device of devices) {
      const { key } = device.row;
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

  /** Saves a battery's scale, since a discharge outlasts restarts. Call it before the value is written. */
  #keepScale(key: string, name: string, value: number): void {
    const { read, write } = this.#options;
    const known = read?.(key, BATTERY_PREFIX + name) as BatteryScale | undefined;
    const scale = nextScale(nextScale(known, name, read?.(key, metricLeaf(name))), name, value);
    const isObvious = known === undefined && scale === 'percent' && value >= PLAIN_PERCENT;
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
