import { type MetricValue, metricOf } from '../core/protocol/index.ts';
import { type Clock, delay } from '../core/time/index.ts';
import { readDisk } from './drivers/disk.ts';
import type { Driver, Sample } from './drivers/driver.ts';
import { readHwmon } from './drivers/hwmon.ts';
import { readIio } from './drivers/iio.ts';
import { readLoad } from './drivers/load.ts';
import { readMemory } from './drivers/memory.ts';
import { readOneWire } from './drivers/one-wire.ts';
import { readBatteries } from './drivers/power-supply.ts';
import { readThermalZones } from './drivers/thermal.ts';
import { readThrottling } from './drivers/throttling.ts';
import { readUptime } from './drivers/uptime.ts';
import { readWifi } from './drivers/wifi.ts';
import type { SensorFs } from './sensor-fs.ts';
import { SensorNames } from './sensor-names.ts';

/** In the order in which they choose names: a sensor on the bus is `temperature` before something inside the machine. */
const DRIVERS = {
  iio: readIio,
  oneWire: readOneWire,
  thermal: readThermalZones,
  hwmon: readHwmon,
  powerSupply: readBatteries,
  throttling: readThrottling,
  load: readLoad,
  memory: readMemory,
  disk: readDisk,
  wifi: readWifi,
  uptime: readUptime,
} satisfies Record<string, Driver>;

export type DriverName = keyof typeof DRIVERS;
export const DRIVER_NAMES = Object.keys(DRIVERS) as DriverName[];

/** A driver that takes longer is stuck: in a bus that is wedged, or in a file that blocks. */
const DRIVER_TIMEOUT_MS = 2_000;
/** Thermometers that are fed by the data line of a 1-Wire bus measure one after the other. */
const ONE_WIRE_TIMEOUT_MS = 10_000;

export interface SensorsOptions {
  fs: SensorFs;
  clock: Clock;
  /** Default: new ones. */
  names?: SensorNames;
  /** Default: all. */
  isEnabled?: (driver: DriverName) => boolean;
  /** Told of each driver that begins to hang. */
  onLate?: (driver: DriverName) => void;
}

/** All sensors of the machine, each under a name of its own; see SensorNames. */
export class Sensors {
  readonly #options: SensorsOptions;
  readonly #names: SensorNames;
  readonly #drivers: DriverName[];
  /** Drivers that were late and have not come back. */
  readonly #hanging = new Set<DriverName>();

  constructor(options: SensorsOptions) {
    this.#options = options;
    this.#names = options.names ?? new SensorNames();
    this.#drivers = DRIVER_NAMES.filter(options.isEnabled ?? (() => true));
  }

  /**
   * The values now, after a driver's time-out at most; null for each sensor that was there before, and is gone or gives an error. So are all
   * of a driver that is late, which is not started again before it has come back.
   */
  async read(): Promise<Record<string, MetricValue | null>> {
    const samples = (await Promise.all(this.#drivers.map((driver) => this.#samplesOf(driver)))).flat();
    const present = new Set(samples.map(({ sensor }) => sensor));
    const found = new Map<string, MetricValue>();
    for (const { sensor, metric, value } of samples) {
      const name = this.#names.nameOf(sensor, metric, present);
      if (name !== undefined) found.set(name, typeof value === 'number' ? rounded(name, value) : value);
    }
    const mine = [...this.#names.entries()].filter(([sensor]) => this.#drivers.includes(driverOf(sensor)));
    return Object.fromEntries(mine.map(([, name]) => [name, found.get(name) ?? null]));
  }

  async #samplesOf(name: DriverName): Promise<Sample[]> {
    if (this.#hanging.has(name)) return [];
    const { fs, clock, onLate } = this.#options;
    const driver: Driver = DRIVERS[name];
    const inTime = new AbortController();
    const reading = driver(fs).finally(() => {
      inTime.abort();
      this.#hanging.delete(name);
    });
    await delay(clock, name === 'oneWire' ? ONE_WIRE_TIMEOUT_MS : DRIVER_TIMEOUT_MS, inTime.signal);
    if (inTime.signal.aborted) {
      return (await reading).map((sample) => ({ ...sample, sensor: `${name} ${sample.sensor}` }));
    }
    this.#hanging.add(name);
    onLate?.(name);
    return [];
  }
}

function driverOf(sensor: string): DriverName {
  return sensor.slice(0, sensor.indexOf(' ')) as DriverName;
}

/** Two digits more than a person is shown: sums of noise are not worth their bytes. */
function rounded(name: string, value: number): number {
  const scale = 10 ** ((metricOf(name)?.decimals ?? 2) + 2);
  return Math.round(value * scale) / scale;
}
