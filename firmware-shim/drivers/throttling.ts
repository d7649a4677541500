import { readNumber } from '../sensor-fs.ts';
import type { Driver, Sample } from './driver.ts';

const CHIPS = 'sys/class/hwmon';
const PLATFORM = 'sys/bus/platform/devices';
/** Throttling bits of https://www.raspberrypi.com/documentation/computers/os.html#get_throttled */
const SLOWED_DOWN = 0b1110;

/**
 * A Raspberry Pi's under-voltage alarm (Documentation/hwmon/raspberrypi-hwmon.rst) and throttling state (get_throttled, in
 * drivers/firmware/raspberrypi.c of its kernel).
 */
export const readThrottling: Driver = async (fs) => {
  const samples: Sample[] = [];
  for (const chip of await fs.list(CHIPS)) {
    if ((await fs.read(`${CHIPS}/${chip}/name`)) !== 'rpi_volt') continue;
    const alarm = await readNumber(fs, `${CHIPS}/${chip}/in0_lcrit_alarm`);
    if (alarm !== undefined) samples.push({ sensor: 'rpi_volt', metric: 'under_voltage', value: alarm === 1 });
  }
  const firmware = (await fs.list(PLATFORM)).find((name) => name.endsWith(':firmware'));
  const bits = firmware && (await fs.read(`${PLATFORM}/${firmware}/get_throttled`));
  if (bits && /^[0-9a-f]{1,8}$/i.test(bits)) {
    const value = (Number.parseInt(bits, 16) & SLOWED_DOWN) !== 0;
    samples.push({ sensor: 'get_throttled', metric: 'throttled', value });
  }
  return samples;
};
