import { afterEach, expect, it } from 'vitest';
import { systemClock as clock } from '../../core/base/time/index.ts';
import { configText, overlaysOf } from '../../core/device/setup/sensors.ts';
import { shimConfigSchema } from '../../firmware-shim/config.ts';
import { openHardwareCheck } from '../../firmware-shim/hardware-check.ts';
import { nodeSensorFs } from '../../firmware-shim/sensor-fs.ts';
import { Sensors } from '../../firmware-shim/sensors.ts';
import { probe } from './drivers/fixtures.ts';
import { FakeSysfs } from './fake-sysfs.ts';
import { FakeGpioTools } from './gpio/fake-tools.ts';

let sysfs: FakeSysfs;
afterEach(() => sysfs.remove());

async function pi(requested: string[], config = {}) {
  sysfs = await FakeSysfs.create({
    'boot/firmware/config.txt': configText('dtoverlay=w1-gpio', overlaysOf(requested)),
  });
  const fs = nodeSensorFs(sysfs.root);
  const check = await openHardwareCheck(shimConfigSchema.parse({ dataDir: '.', ...config }), fs, `${sysfs.root}/`);
  const sensors = new Sensors({ fs, clock });
  const problem = async (faults = new Map()) => {
    for (let sample = 0; sample < 3; sample++) await sensors.read();
    return check?.(sensors.working, faults);
  };
  return { check, problem };
}

async function plug(device: string, number: number) {
  await sysfs.write(`sys/devices/platform/${device}/iio:device${number}/in_temp_input`, '20000');
  await sysfs.link(`sys/bus/iio/devices/iio:device${number}`, `sys/devices/platform/${device}/iio:device${number}`);
}

it('names a requested DS18B20 while it is absent', async () => {
  const { problem } = await pi(['ds18b20']);
  expect(await problem()).toMatch(/^No response from ds18b20\. Check the wiring/);
  for (const [path, text] of Object.entries(probe('72 01 4b 46 7f ff 0e 10 57', 23_125))) await sysfs.write(path, text);
  expect(await problem()).toBeUndefined();
  await sysfs.unplug('sys/bus/w1');
  expect(await problem()).toContain('ds18b20');
});

it('tells sensors of one kind apart', async () => {
  const { problem } = await pi(['bme280', 'bme280@0x77', 'dht22@17', 'dht22@18']);
  await plug('soc/fe804000.i2c/i2c-1/1-0076', 0);
  await plug('dht11@11', 1);
  expect(await problem()).toContain('from bme280@0x77 or dht22@17 or dht22@18.');
  await plug('soc/fe804000.i2c/i2c-1/1-0077', 2);
  await plug('dht11@12', 3);
  expect(await problem()).toBeUndefined();
});

it('says that an output needs gpiod', async () => {
  const { problem } = await pi([], { gpio: { outputs: { fan: 18 } } });
  expect(await problem()).toContain('install gpiod');
});

it("accepts a chip that gpiodetect omits, if it is in /dev as udev's links are", async () => {
  const { problem } = await pi([], { gpio: { outputs: { fan: { line: 18, chip: 'null' } } } });
  await FakeGpioTools.create(sysfs.root, 2);
  expect(await problem()).toBeUndefined();
});

it('names a GPIO chip that is missing, and an input that cannot be read', async () => {
  const { problem } = await pi([], { gpio: { outputs: { fan: 18 } } });
  await FakeGpioTools.create(sysfs.root, 2, 'gpiochip3', 'mcp23017');
  expect(await problem()).toMatch(/^There is no GPIO chip gpiochip0; gpiodetect lists: .*gpiochip3 \[mcp23017\]\.$/);
  await FakeGpioTools.create(sysfs.root, 2, 'gpiochip15', 'pinctrl-rp1');
  expect(await problem()).toBeUndefined();
  expect(await problem(new Map([['door', 'busy']]))).toBe('The input door cannot be read: busy');
});

it("checks neither the owner's own overlays nor a driver that is off", async () => {
  expect((await pi(['ds18b20'], { drivers: { oneWire: false } })).check).toBeUndefined();
});
