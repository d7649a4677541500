import { describe, expect, it } from 'vitest';
import { changeOf } from '../../../core/device/setup/change.ts';
import { shimConfigSchema } from '../../../firmware-shim/config.ts';
import { applyChange, currentOverrides, itemsOf, withOverrides } from '../../../firmware-shim/setup/overrides.ts';

const fileOf = (more = {}) => shimConfigSchema.parse({ dataDir: '/data', ...more });
const FILE = fileOf({ commands: { tank: { run: 'old', timeoutMs: 500 } }, gpio: { outputs: { fan: 18 } } });
const SENSORS = ['i2c', 'dht22@17', 'dht22@22', 'bme280@0x77'];
const apply = (options, before = { overrides: [], sensors: SENSORS }) => applyChange(FILE, before, changeOf(options));
const configOf = (options) => withOverrides(FILE, apply(options).overrides);

describe('a change', () => {
  it('keeps the entries and fields that it does not name', () => {
    const { commands, gpio } = configOf({ command: ['tank=new'], gpioInput: ['door=GPIO27,pull-up,active-low'] });
    expect(commands).toEqual({ tank: { run: 'new', timeoutMs: 500, intervalMs: 60_000 } });
    expect(gpio).toMatchObject({
      outputs: FILE.gpio.outputs,
      inputs: { door: { line: 27, activeLow: true, bias: 'pull-up' } },
    });
    expect(configOf({ remove: ['tank'], command: ['tank=new'] }).commands.tank.timeoutMs).toBe(10_000);
  });

  it.each([
    [{ sensors: ['ds18b20', 'spi'] }, [...SENSORS, 'ds18b20', 'spi']],
    [{ sensors: ['DHT22@gpio17'] }, ['i2c', 'dht22@22', 'bme280@0x77', 'DHT22@gpio17']],
    [{ remove: ['bme280', 'dht11@22'] }, ['i2c', 'dht22@17']],
    [{ sensors: ['none', 'sht3x'] }, ['sht3x']],
  ])('%j gives the sensors %j', (options, sensors) => {
    expect(apply(options).sensors).toEqual(sensors);
  });

  it.each([
    [{ sensors: ['ds18b20@17'] }, 'has dht22@17 at that pin'],
    [{ sensors: ['ds18b20@18'] }, 'ds18b20@18 and fan both use GPIO 18'],
    [{ sensors: ['spi', 'ds18b20@8'] }, 'both use GPIO 8'],
    [{ gpioInput: ['door=18'] }, 'door and fan both use GPIO 18'],
    [{ gpioInput: ['door=5,pull-up,pull-down'] }, '--gpio-input takes'],
    [{ gpioInput: ['temperature=5'] }, 'not a metric that has a unit'],
    [{ remove: ['dht22'] }, 'It has dht22@17 and dht22@22'],
    [{ remove: ['constructor'] }, 'nothing named constructor'],
    [{ remove: ['i2c'] }, 'stays on'],
    [{ serial: ['tank=/dev/ttyUSB0'] }, 'two inputs are named tank'],
    [{ serial: ['none'] }, '--remove NAME'],
    [{}, 'Name a sensor'],
  ])('%j is refused', (options, reason) => {
    expect(() => apply(options)).toThrow(reason);
  });

  it('gives way to a later edit of the same entry or port in shim.yaml', () => {
    const { overrides } = apply({ remove: ['tank', 'fan'], serial: ['a=/dev/a', 'b=/dev/b'] });
    const later = fileOf({ commands: { tank: { run: 'edited' } }, serial: { c: { path: '/dev/b' } }, gpio: FILE.gpio });
    const config = withOverrides(later, currentOverrides(later, JSON.parse(JSON.stringify(overrides))));
    expect(itemsOf(config, []).map(({ name }) => name)).toEqual(['c', 'a', 'tank']);
  });

  it('warns of a command that needs a bus', () => {
    const warnings = [];
    for (const sensors of [[], ['i2c']])
      changeOf({ command: ['i2cget -y 1 0x48'], sensors }, (text) => warnings.push(text));
    expect(warnings).toEqual([expect.stringContaining('--sensors i2c')]);
  });
});

it.each([
  ['/usr/local/bin/level', '/usr/local/bin/level'],
  ['curl -u me:secret host', 'curl …'],
  ['TOKEN=secret level', '…'],
  [['level', 'secret'], 'level …'],
])('reports the command %j as %s', (run, shown) => {
  expect(itemsOf(fileOf({ commands: { a: { run } } }), [])[0].detail).toBe(`${shown} every 60 s`);
});
