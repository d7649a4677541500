import { TEMPERATURE } from '../../core/device/setup/sensor-catalog.ts';
import { readNumber, type SensorFs } from '../sensor-fs.ts';
import type { DeviceScanner } from './driver.ts';

const FOLDER = 'sys/bus/w1/devices';
/** Families of thermometers: DS18S20, DS1822, DS18B20, DS1825, DS28EA00. The rest of the name is the chip's serial number. */
const THERMOMETER = /^(?:10|22|28|3b|42)-[0-9a-f]{12}$/i;
/** The power-on value, read when a conversion did not run for lack of power. */
const POWER_UP_MILLI_CEL = 85_000;
/** 0x07ff, the result of a conversion during which the power failed. */
const BROWNOUT_MILLI_CEL = 127_937;

/** Thermometers on a 1-Wire bus. Each read starts a conversion of up to 750 ms. Documentation/w1/slaves/w1_therm.rst. */
export const scanOneWire: DeviceScanner = async (fs) =>
  (await fs.list(FOLDER))
    .filter((name) => THERMOMETER.test(name))
    .map((id) => ({
      id,
      kind: 'oneWire',
      isExternal: true,
      channels: [{ sensor: id, quantity: TEMPERATURE, read: () => readMilliCel(fs, id) }],
    }));

/** Prefers `w1_slave`, because only its scratchpad distinguishes a true 0 °C or 85 °C from a fault. */
async function readMilliCel(fs: SensorFs, id: string): Promise<number | undefined> {
  const text = await fs.read(`${FOLDER}/${id}/w1_slave`);
  const { milliCel, scratchpad } =
    text === undefined ? { milliCel: await readNumber(fs, `${FOLDER}/${id}/temperature`) } : parseSlaveFile(text);
  if (milliCel === undefined) return undefined;
  // Rejects an all-zero scratchpad: a data line that is stuck low reads as zeros, whose CRC is valid.
  if (scratchpad?.every((byte) => byte === '00')) return undefined;
  // Accepts 85 °C only after a real conversion: byte 6 is 0x0c at power-on, and 0x10 after converting a whole degree.
  if (milliCel === POWER_UP_MILLI_CEL && scratchpad?.[6] !== '10') return undefined;
  // Family 3b is exempt from the range check: it includes the MAX31850 thermocouple converter, whose range is far wider.
  const isInRange = id.startsWith('3b') || (milliCel >= -55_000 && milliCel <= 125_000);
  return isInRange && milliCel !== BROWNOUT_MILLI_CEL ? milliCel : undefined;
}

/** Two lines: the scratchpad with the result of its CRC check, and the scratchpad with the temperature. */
function parseSlaveFile(text: string): { milliCel?: number; scratchpad?: string[] } {
  const [, bytes, value] = /^(.+) : crc=\w+ YES\n.*t=(-?\d+)$/.exec(text) ?? [];
  return bytes === undefined ? {} : { milliCel: Number(value), scratchpad: bytes.split(' ') };
}
