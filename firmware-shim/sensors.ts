import { type Clock, delay, waitAtMost } from '../core/base/time/index.ts';
import { toMetricUnit } from '../core/device/setup/sensor-catalog.ts';
import { type MetricValue, metricOf } from '../core/protocol/index.ts';
import { readDisk } from './drivers/disk.ts';
import type { Device, DeviceScanner, Driver, Sample } from './drivers/driver.ts';
import { scanHwmon } from './drivers/hwmon.ts';
import { scanIio } from './drivers/iio.ts';
import { readLoad } from './drivers/load.ts';
import { readMemory } from './drivers/memory.ts';
import { scanOneWire } from './drivers/one-wire.ts';
import { readBatteries } from './drivers/power-supply.ts';
import { readThermalZones } from './drivers/thermal.ts';
import { readThrottling } from './drivers/throttling.ts';
import { readUptime } from './drivers/uptime.ts';
import { readWifi } from './drivers/wifi.ts';
import { ReadScheduler } from './read-scheduler.ts';
import type { SensorFs } from './sensor-fs.ts';
import { SensorNames } from './sensor-names.ts';

/** The sensor drivers, in the order in which their sensors get metric names, except that external devices come first. */
const DRIVERS = {
  iio: scanIio,
  oneWire: scanOneWire,
  thermal: readThermalZones,
  hwmon: scanHwmon,
  powerSupply: readBatteries,
  throttling: readThrottling,
  load: readLoad,
  memory: readMemory,
  disk: readDisk,
  wifi: readWifi,
  uptime: readUptime,
} satisfies Record<string, Driver | DeviceScanner>;

export type DriverName = keyof typeof DRIVERS;
export const DRIVER_NAMES = Object.keys(DRIVERS) as DriverName[];

/** Devices that respond within this time share one reading. */
const BATCH_MS = 2_000;
const THREAD_POOL_SIZE = Number(process.env['UV_THREADPOOL_SIZE']) || 4;

/** Whether a sensor counts as unavailable after this many failed samples in a row, the first of them `forMs` ago. */
export const keepsFailing = (samples: number, forMs: number): boolean => samples >= 3 || forMs >= 30_000;

type SensorValues = Record<string, MetricValue | null>;

/** The progress of one device, or one immediate sample, during a read. */
interface Measurement {
  driver: DriverName;
  device?: Device;
  /** Undefined while pending. */
  samples?: Sample[];
}

export interface SensorsOptions {
  fs: SensorFs;
  clock: Clock;
  /** Default: empty. */
  names?: SensorNames;
  /** Default: all. */
  isEnabled?: (driver: DriverName) => boolean;
  onLate?: (driver: DriverName, device?: string) => void;
}

export class Sensors {
  readonly #options: SensorsOptions;
  readonly #names: SensorNames;
  readonly #drivers: DriverName[];
  readonly #scheduler: ReadScheduler;
  /** The known sensors whose last sample failed. */
  readonly #failing = new Map<string, { samples: number; sinceMs: number; isUnavailable?: boolean }>();

  constructor(options: SensorsOptions) {
    this.#options = options;
    this.#names = options.names ?? new SensorNames();
    this.#scheduler = new ReadScheduler(options.clock, THREAD_POOL_SIZE);
    this.#drivers = DRIVER_NAMES.filter(options.isEnabled ?? (() => true));
  }

  /**
   * The current values. A known sensor that is gone, fails or has missed its deadline is omitted at first, and null once it keeps
   * failing. With `onSlow`, devices that need more than 2 s are omitted, and passed to it as each finishes. Without it, this waits
   * for every device.
   */
  async read(onSlow?: (values: SensorValues) => void): Promise<SensorValues> {
    const found = (await Promise.all(this.#drivers.map((driver) => this.#scan(driver)))).flat();
    const rank = ({ device }: Measurement): number => (device?.isExternal ? 0 : 1);
    const measurements = found.sort((one, other) => rank(one) - rank(other));
    let hasReturned = false;
    const all = Promise.all(
      measurements.map(async (measurement) => {
        const { driver, device } = measurement;
        if (device === undefined) return;
        // Skips a slow device that an earlier read() is still measuring; that call delivers its values.
        const isJoining = this.#scheduler.isPending(device.id);
        if (isJoining && onSlow !== undefined && device.kind !== 'fast') return;
        measurement.samples = await this.#scheduler.run({
          ...device,
          read: () => this.#measure(driver, device),
          onTimeout: () => this.#options.onLate?.(driver, device.id),
        });
        if (!hasReturned || isJoining) return;
        this.#assignNames(measurements);
        onSlow?.(this.#values([measurement], (key) => keysOf(measurement).includes(key)));
      }),
    );
    await (onSlow === undefined ? all : waitAtMost(this.#options.clock, BATCH_MS, all));
    hasReturned = true;
    this.#assignNames(measurements);
    const pending = measurements.filter(({ samples }) => samples === undefined).flatMap(keysOf);
    return this.#values(measurements, (key) => this.#drivers.includes(driverOf(key)) && !pending.includes(key));
  }

  /** The keys of the sensors that have given a value, and are not unavailable now. A key holds the sensor's place in sysfs. */
  get working(): string[] {
    const keys = Array.from(this.#names.entries(), ([key]) => key);
    return keys.filter((key) => !this.#failing.get(key)?.isUnavailable);
  }

  /** The metrics whose last sample failed. */
  get failing(): string[] {
    return Array.from(this.#names.entries()).flatMap(([key, name]) => (this.#failing.has(key) ? name : []));
  }

  async #scan(driver: DriverName): Promise<Measurement[]> {
    const { fs, onLate } = this.#options;
    const found = await this.#scheduler.run<Sample | Device>({
      id: driver,
      kind: 'system',
      read: () => DRIVERS[driver](fs),
      onTimeout: () => onLate?.(driver),
    });
    return found.map((each) => ('channels' in each ? { driver, device: each } : { driver, samples: [each] }));
  }

  /** Repeats one failed measurement, unless that channel is known to be failing. A slow chip has no time for it. */
  async #measure(driver: DriverName, { channels, kind, retryMs }: Device): Promise<Sample[]> {
    const samples: Sample[] = [];
    let mayRetry = kind !== 'slow';
    for (const { sensor, quantity, read } of channels) {
      let value = await read();
      if (value === undefined && mayRetry && !this.#failing.has(keyOf(driver, sensor))) {
        mayRetry = false;
        if (retryMs !== undefined) await delay(this.#options.clock, retryMs);
        value = await read();
      }
      if (value !== undefined) samples.push({ sensor, metric: quantity[0], value: toMetricUnit(value, quantity) });
    }
    return samples;
  }

  /** Assigns metric names. An external device still being measured gets its names too, so they do not depend on response order. */
  #assignNames(measurements: readonly Measurement[]): void {
    const metrics = new Map<string, string>();
    for (const { driver, device, samples } of measurements) {
      for (const { sensor, metric } of samples ?? []) metrics.set(keyOf(driver, sensor), metric);
      if (samples !== undefined || !device?.isExternal) continue;
      for (const { sensor, quantity } of device.channels) metrics.set(keyOf(driver, sensor), quantity[0]);
    }
    const present = new Set([...metrics.keys(), ...measurements.flatMap(keysOf)]);
    for (const [key, metric] of metrics) this.#names.nameOf(key, metric, present);
  }

  #values(measurements: readonly Measurement[], isIncluded: (key: string) => boolean): SensorValues {
    const found = new Map<string, MetricValue>();
    for (const { driver, samples = [] } of measurements) {
      for (const { sensor, value } of samples) found.set(keyOf(driver, sensor), value);
    }
    const values: SensorValues = {};
    for (const [key, name] of this.#names.entries()) {
      if (!isIncluded(key)) continue;
      const value = found.get(key) ?? null;
      if (value !== null) this.#failing.delete(key);
      else if (!this.#keepsFailing(key)) continue;
      values[name] = typeof value === 'number' ? rounded(name, value) : value;
    }
    return values;
  }

  /** Counts a failed sample. */
  #keepsFailing(key: string): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    const failing = this.#failing.getOrInsertComputed(key, () => ({ samples: 0, sinceMs: nowMs }));
    failing.isUnavailable = keepsFailing(++failing.samples, nowMs - failing.sinceMs);
    return failing.isUnavailable;
  }
}

/** The key under which a sensor's name is saved. */
function keyOf(driver: DriverName, sensor: string): string {
  return `${driver} ${sensor}`;
}

function keysOf({ driver, device }: Measurement): string[] {
  return device?.channels.map(({ sensor }) => keyOf(driver, sensor)) ?? [];
}

function driverOf(sensor: string): DriverName {
  return sensor.slice(0, sensor.indexOf(' ')) as DriverName;
}

/** Keeps two more decimals than are displayed; further digits are noise. */
function rounded(name: string, value: number): number {
  const scale = 10 ** ((metricOf(name)?.decimals ?? 2) + 2);
  return Math.round(value * scale) / scale;
}
