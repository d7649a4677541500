import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock, VirtualClock } from '../../core/base/time/index.ts';
import { byNumber, nodeSensorFs } from '../../firmware-shim/sensor-fs.ts';
import { SensorNames } from '../../firmware-shim/sensor-names.ts';
import { Sensors } from '../../firmware-shim/sensors.ts';
import { FakeSysfs } from './fake-sysfs.ts';

it('a hung driver is skipped after 2 s, and not started again until it returns', async () => {
  const clock = new VirtualClock();
  const blocked = Promise.withResolvers<string>();
  let reads = 0;
  const late: string[] = [];
  const sensors = new Sensors({
    clock,
    fs: {
      read: async (path) => {
        if (path === 'proc/loadavg') return '0.5 0.6 0.7 1/2 3';
        if (path !== 'proc/uptime') return undefined;
        reads++;
        return blocked.promise;
      },
      list: async () => [],
      deviceOf: async (path) => path,
      space: async () => undefined,
    },
    onLate: (driver) => late.push(driver),
  });
  const first = sensors.read();
  await new Promise((resolve) => setImmediate(resolve));
  clock.advance(2_000);
  expect(await first).toEqual({ load1: 0.5, load5: 0.6 });
  expect(await sensors.read()).toEqual({ load1: 0.5, load5: 0.6 });
  expect([reads, late]).toEqual([1, ['uptime']]);
  blocked.resolve('12');
  await new Promise((resolve) => setImmediate(resolve));
  expect(await sensors.read()).toEqual({ load1: 0.5, load5: 0.6, uptime: 12 });
});

/** A sensor is unavailable from its third failed sample. */
async function thirdRead(sensors: Sensors) {
  await sensors.read();
  await sensors.read();
  return sensors.read();
}

describe('the sensors of a Pi', () => {
  let sysfs: FakeSysfs;
  let sensors: Sensors;
  beforeEach(async () => {
    sysfs = await FakeSysfs.create();
    sensors = new Sensors({ fs: nodeSensorFs(sysfs.root), clock: systemClock });
  });
  afterEach(() => sysfs.remove());

  it('are read in the units of the metric table, each once', async () => {
    const { disk_used, signal_strength, ...others } = await sensors.read();
    expect(signal_strength).toBe(-56);
    expect(others).toEqual({
      temperature: 21.53,
      humidity: 40.217,
      pressure: 1013.25,
      voltage: 3.3,
      cpu_temperature: 48.312,
      temperature_2: 35,
      fan_speed: 2480,
      battery: 87,
      voltage_2: 3.987,
      load1: 0.52,
      load5: 0.58,
      memory_used: 25,
      uptime: 12345.67,
    });
    expect(disk_used).toBeGreaterThan(0);
    expect(disk_used).toBeLessThanOrEqual(100);
  });

  it('that are unplugged are unavailable, do not rename others, and return under their own names', async () => {
    await sensors.read();
    await sysfs.unplug('sys/bus/iio/devices/iio:device0');
    const without = await thirdRead(sensors);
    const gone = Object.keys(without).filter((name) => without[name] === null);
    expect(gone.sort()).toEqual(['humidity', 'pressure', 'temperature']);
    expect(without['temperature_2']).toBe(35);
    await sysfs.write('sys/bus/iio/devices/iio:device0/in_temp_input', '19000');
    expect(await sensors.read()).toMatchObject({ temperature: 19, temperature_2: 35 });
  });

  it('are identified by their port, whatever their kernel number, also after a restart', async () => {
    const [kitchen, cellar] = ['1-0076', '1-0077'].map((at) => `sys/devices/platform/soc/fe804000.i2c/i2c-1/${at}`);
    const plug = async (device: string, number: number, milliCel: string) => {
      await sysfs.write(`${device}/iio:device${number}/in_temp_input`, milliCel);
      await sysfs.link(`sys/bus/iio/devices/iio:device${number}`, `${device}/iio:device${number}`);
    };
    await sysfs.unplug('sys/bus/iio/devices');
    await plug(kitchen as string, 0, '20000');
    await plug(cellar as string, 1, '10000');
    const path = `${sysfs.root}/names.json`;
    const start = async () => {
      const names = await SensorNames.open(path, expect.unreachable);
      const started = new Sensors({ fs: nodeSensorFs(sysfs.root), clock: systemClock, names });
      const values = await thirdRead(started);
      await names.save();
      return values;
    };
    expect(await start()).toMatchObject({ temperature: 20, temperature_2: 10, temperature_3: 35 });
    for (const number of [0, 1]) await sysfs.unplug(`sys/bus/iio/devices/iio:device${number}`);
    await sysfs.unplug(kitchen as string);
    await sysfs.unplug(cellar as string);
    await plug(cellar as string, 0, '11000');
    expect(await start()).toMatchObject({ temperature: null, temperature_2: 11, temperature_3: 35 });
  });

  it('of a 1-Wire bus are read in the old and new format, except unmeasured values', async () => {
    const devices = 'sys/bus/w1/devices';
    await sysfs.write(`${devices}/28-0316a2795aff/temperature`, '18437');
    await sysfs.write(`${devices}/28-0316a2795a00/temperature`, '85000');
    const bytes = '2b 01 4b 46 7f ff 05 10 d2';
    await sysfs.write(`${devices}/10-000802b3c4d5/w1_slave`, `${bytes} : crc=d2 YES\n${bytes} t=-1250`);
    await sysfs.write(`${devices}/10-000802b3c4d6/w1_slave`, `${bytes} : crc=d2 NO\n${bytes} t=4000`);
    // The kernel also exposes 1-Wire probes as hwmon chips, which must not be read as extra sensors.
    await sysfs.write('sys/class/hwmon/hwmon7/name', 'w1_slave_temp');
    await sysfs.write('sys/class/hwmon/hwmon7/temp1_input', '18437');
    const { temperature, temperature_2, temperature_3, temperature_4, temperature_5 } = await sensors.read();
    expect([temperature, temperature_2, temperature_3, temperature_4]).toEqual([21.53, -1.25, 18.437, 35]);
    expect(temperature_5).toBeUndefined();
  });

  it('of a Pi report undervoltage and throttling', async () => {
    await sysfs.write('sys/class/hwmon/hwmon8/name', 'rpi_volt');
    await sysfs.write('sys/class/hwmon/hwmon8/in0_lcrit_alarm', '1');
    await sysfs.write('sys/bus/platform/devices/soc:firmware/get_throttled', '50000');
    expect(await sensors.read()).toMatchObject({ under_voltage: true, throttled: false });
    await sysfs.write('sys/bus/platform/devices/soc:firmware/get_throttled', '50005');
    expect(await sensors.read()).toMatchObject({ throttled: true });
  });

  it('that give invalid data or none are unavailable, and the others continue', async () => {
    await sensors.read();
    await sysfs.write('sys/class/thermal/thermal_zone0/temp', 'garbage');
    await sysfs.write('sys/bus/iio/devices/iio:device0/in_temp_input', '');
    await sysfs.write('proc/meminfo', 'nothing');
    await sysfs.write('proc/loadavg', '');
    const metrics = await thirdRead(sensors);
    const unavailable = { cpu_temperature: null, temperature: null, memory_used: null, load1: null };
    expect(metrics).toMatchObject({ ...unavailable, humidity: 40.217, fan_speed: 2480 });
  });

  it('can be switched off by driver', async () => {
    const some = new Sensors({
      fs: nodeSensorFs(sysfs.root),
      clock: systemClock,
      isEnabled: (driver) => driver === 'load',
    });
    expect(Object.keys(await some.read())).toEqual(['load1', 'load5']);
  });

  it('are empty on a machine without any', async () => {
    const empty = await FakeSysfs.create({});
    const some = new Sensors({
      fs: nodeSensorFs(empty.root),
      clock: systemClock,
      isEnabled: (driver) => driver !== 'disk',
    });
    expect(await some.read()).toEqual({});
    await empty.remove();
  });
});

it('names are in the order of their numbers', () => {
  const names = ['hwmon10', 'hwmon2', 'a', 'hwmon2x', 'hwmon', '28-0a', '10-0b'];
  expect(names.sort(byNumber)).toEqual(['10-0b', '28-0a', 'a', 'hwmon', 'hwmon2', 'hwmon2x', 'hwmon10']);
});
