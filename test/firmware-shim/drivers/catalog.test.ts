import { expect, it, onTestFinished } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { SENSOR_MODELS } from '../../../core/device/setup/sensor-catalog.ts';
import { nodeSensorFs } from '../../../firmware-shim/sensor-fs.ts';
import { SensorNames } from '../../../firmware-shim/sensor-names.ts';
import { Sensors } from '../../../firmware-shim/sensors.ts';
import { FakeSysfs } from '../fake-sysfs.ts';
import { FIXTURES, type Files, hwmon, iio, probe } from './fixtures.ts';

async function read(files: Files, names = new SensorNames()): Promise<object> {
  const sysfs = await FakeSysfs.create(files);
  onTestFinished(() => sysfs.remove());
  const fs = nodeSensorFs(sysfs.root);
  const sensors = new Sensors({ fs, names, clock: new VirtualClock(), isEnabled: (driver) => driver !== 'disk' });
  // A failing sensor is unavailable from its third sample.
  for (let sample = 1; sample < 3; sample++) await sensors.read();
  return sensors.read();
}

it.each(Object.entries(SENSOR_MODELS))('%s gives each channel once, in the unit of its metric', async (name, model) => {
  const [files, expected] = FIXTURES[name as keyof typeof FIXTURES];
  expect(await read(files)).toEqual(expected);
  const metrics = Object.keys(expected).map((metric) => metric.replace(/_\d$/, ''));
  expect(
    Object.values(model.channels)
      .map(([metric]) => metric)
      .sort(),
  ).toEqual(metrics.sort());
});

it.each([
  ['a brownout', 'ff 07 4b 46 7f ff 01 10 2f', 127_937, null],
  ['a data line stuck low', '00 00 00 00 00 00 00 00 00', 0, null],
  ['the power-on value', '50 05 4b 46 7f ff 0c 10 1c', 85_000, null],
  ['a true 85 °C', '50 05 4b 46 7f ff 10 10 bd', 85_000, 85],
  ['a true 0 °C', '00 00 4b 46 7f ff 10 10 69', 0, 0],
])('a DS18B20 distinguishes %s', async (_case, scratchpad, milliCel, temperature) => {
  const names = new SensorNames([['oneWire 28-000000000001', 'temperature']]);
  expect(await read(probe(scratchpad, milliCel), names)).toEqual({ temperature });
});

it('an attached sensor is `temperature` on a Pi 5, unless names are saved already', async () => {
  const files = {
    ...hwmon('nvme', { temp1_input: '38850' }, 0),
    ...hwmon('rp1_adc', { temp1_input: '54888', in1_input: '1480' }, 1),
    ...FIXTURES.sht3x[0],
  };
  expect(await read(files)).toEqual({
    temperature: 20.625,
    humidity: 50,
    temperature_2: 38.85,
    board_temperature: 54.888,
    board_voltage: 1.48,
  });
  const saved = new SensorNames([['hwmon sys/class/hwmon/hwmon3/temp1', 'temperature_3']]);
  expect(await read(files, saved)).toMatchObject({ temperature_3: 20.625 });
});

it("reads an older kernel's BME680 pressure in hPa", async () => {
  expect(await read(iio('bme680', { in_pressure_input: '1006.530000000' }))).toEqual({ pressure: 1006.53 });
});

it('gives no value for a raw channel whose scale cannot be read', async () => {
  expect(await read(iio('bh1750', { in_illuminance_raw: '600', in_illuminance_scale: '' }))).toEqual({});
});
