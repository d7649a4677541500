import { type Channels, findModel, TEMPERATURE } from '../../core/device/setup/sensor-catalog.ts';
import { readNumber, type SensorFs } from '../sensor-fs.ts';
import type { Channel, Device, DeviceScanner } from './driver.ts';
import { batteryNames } from './power-supply.ts';
import { thermalZones } from './thermal.ts';

const FOLDER = 'sys/class/hwmon';

/** Units by channel type, for chips outside the catalog. Documentation/hwmon/sysfs-interface.rst. */
const ABI: Channels = {
  temp: TEMPERATURE,
  humidity: ['humidity', 'm%'],
  fan: ['fan_speed', 'rpm'],
  in: ['voltage', 'mV'],
  curr: ['current', 'mA'],
  power: ['power', 'µW'],
};

/** Chips that measure the machine itself. RP1 is the I/O controller of a Raspberry Pi 5. */
const BUILT_IN: [chip: RegExp, types: Channels][] = [
  [/^(coretemp|k10temp|zenpower|cpu_thermal|soc_thermal)$/, { temp: ['cpu_temperature', 'm°C'] }],
  [/^rp1_adc$/, { temp: ['board_temperature', 'm°C'], in: ['board_voltage', 'mV'] }],
];

/** hwmon chips that duplicate 1-Wire and IIO devices, and are skipped. The `dht11` overlay adds one named `iio_hwmon@4`. */
const MIRROR = /^(w1_slave_temp$|iio[_-]hwmon)/;
/** The hwmon channels that duplicate a battery's voltage and current (power_supply_hwmon.c). */
const BATTERY_CHANNELS = ['in0', 'curr1'];

const hwmonName = (name: string): string => name.replaceAll('-', '_');

/** Hardware monitoring chips, without the channels that another driver reads. */
export const scanHwmon: DeviceScanner = async (fs) => {
  // Chips named after a thermal zone are skipped, since thermal_hwmon.c duplicates each zone in hwmon.
  const zones = (await thermalZones(fs)).map(({ type }) => hwmonName(type));
  const batteries = (await batteryNames(fs)).map(hwmonName);
  const devices: Device[] = [];
  for (const name of await fs.list(FOLDER)) {
    const path = `${FOLDER}/${name}`;
    const chip = (await fs.read(`${path}/name`)) ?? '';
    if (zones.includes(chip) || MIRROR.test(chip)) continue;
    const device = await fs.deviceOf(path);
    const model = findModel('hwmon', chip);
    const types = { ...ABI, ...BUILT_IN.find(([pattern]) => pattern.test(chip))?.[1] };
    const channels = (await fs.list(path)).flatMap((attribute): Channel[] => {
      const [, channel = '', type = ''] = /^(([a-z]+)\d+)_input$/.exec(attribute) ?? [];
      const quantity = model?.channels[channel] ?? types[type];
      if (quantity === undefined || (batteries.includes(chip) && BATTERY_CHANNELS.includes(channel))) return [];
      return [{ sensor: `${device}/${channel}`, quantity, read: () => readChannel(fs, `${path}/${channel}`) }];
    });
    devices.push({ id: `${device}/${name}`, kind: 'fast', isExternal: model !== undefined, channels });
  }
  return devices;
};

async function readChannel(fs: SensorFs, prefix: string): Promise<number | undefined> {
  const value = await readNumber(fs, `${prefix}_input`);
  // `_fault` marks a broken or disconnected probe.
  return (await readNumber(fs, `${prefix}_fault`)) === 1 ? undefined : value;
}
