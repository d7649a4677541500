import { type Channels, findModel, PARTICULATES, TEMPERATURE } from '../../core/device/setup/sensor-catalog.ts';
import { readNumber, type SensorFs } from '../sensor-fs.ts';
import type { Channel, Device, DeviceScanner } from './driver.ts';

const FOLDER = 'sys/bus/iio/devices';

/** Units after offset and scale, for chips outside the catalog. Documentation/ABI/testing/sysfs-bus-iio. */
const ABI: Channels = {
  in_temp: TEMPERATURE,
  in_humidityrelative: ['humidity', 'm%'],
  in_pressure: ['pressure', 'kPa'],
  in_illuminance: ['illuminance', 'lx'],
  in_uvindex: ['uv_index', 'index'],
  in_concentration_co2: ['co2', '% by volume'],
  in_voltage: ['voltage', 'mV'],
  in_current: ['current', 'mA'],
  in_power: ['power', 'mW'],
  ...PARTICULATES,
};

const withoutIndex = (channel: string): string => channel.replace(/^(in_[a-z]+)\d+/, '$1');

export const scanIio: DeviceScanner = async (fs) => {
  const devices: Device[] = [];
  for (const name of await fs.list(FOLDER)) {
    if (!/^iio:device\d+$/.test(name)) continue;
    const path = `${FOLDER}/${name}`;
    const [attributes, device, chip] = await Promise.all([fs.list(path), fs.deviceOf(path), fs.read(`${path}/name`)]);
    const model = findModel('iio', chip ?? '');
    const names = new Set(attributes.flatMap((attribute) => /^(in_.+)_(?:input|raw)$/.exec(attribute)?.[1] ?? []));
    const channels = [...names].flatMap((channel): Channel[] => {
      const quantity = model?.channels[channel] ?? ABI[withoutIndex(channel)];
      if (quantity === undefined) return [];
      return [{ sensor: `${device}/${channel}`, quantity, read: () => readChannel(fs, path, channel, attributes) }];
    });
    const kind = model?.isSlow ? 'slow' : 'fast';
    devices.push({ id: `${device}/${name}`, kind, isExternal: true, retryMs: model?.retryMs, channels });
  }
  return devices;
};

/** `_input` is processed already; `_raw` becomes (raw + offset) · scale, with attributes of the channel or of its type. */
async function readChannel(
  fs: SensorFs,
  path: string,
  channel: string,
  attributes: readonly string[],
): Promise<number | undefined> {
  if (attributes.includes(`${channel}_input`)) return readNumber(fs, `${path}/${channel}_input`);
  const prefixes = [channel, withoutIndex(channel), channel.replace(/^(in_[a-z]+).*/, '$1')];
  const optional = async (suffix: string, absent: number): Promise<number | undefined> => {
    const prefix = prefixes.find((each) => attributes.includes(`${each}_${suffix}`));
    return prefix === undefined ? absent : readNumber(fs, `${path}/${prefix}_${suffix}`);
  };
  const raw = await readNumber(fs, `${path}/${channel}_raw`);
  const offset = await optional('offset', 0);
  const scale = await optional('scale', 1);
  return raw === undefined || offset === undefined || scale === undefined ? undefined : (raw + offset) * scale;
}
