import { BATTERY, type Channels, toMetricUnit } from '../../core/device/setup/sensor-catalog.ts';
import { readNumber, type SensorFs } from '../sensor-fs.ts';
import type { Driver, Sample } from './driver.ts';

const FOLDER = 'sys/class/power_supply';
const CHANNELS: Channels = { ...BATTERY, current_now: ['current', 'µA'] };

/** Batteries: charge in %, voltage (µV), current (µA). Documentation/ABI/testing/sysfs-class-power. */
export const readBatteries: Driver = async (fs) => {
  const samples: Sample[] = [];
  for (const name of await batteryNames(fs)) {
    const path = `${FOLDER}/${name}`;
    // `present` is 0 for an empty battery bay, whose other values are meaningless.
    if ((await fs.read(`${path}/present`)) === '0') continue;
    for (const [attribute, quantity] of Object.entries(CHANNELS)) {
      const value = await readNumber(fs, `${path}/${attribute}`);
      const sensor = `${path}/${attribute.replace('_now', '')}`;
      if (value !== undefined) samples.push({ sensor, metric: quantity[0], value: toMetricUnit(value, quantity) });
    }
  }
  return samples;
};

export async function batteryNames(fs: SensorFs): Promise<string[]> {
  const names = await fs.list(FOLDER);
  const types = await Promise.all(names.map((name) => fs.read(`${FOLDER}/${name}/type`)));
  return names.filter((_, index) => types[index] === 'Battery');
}
