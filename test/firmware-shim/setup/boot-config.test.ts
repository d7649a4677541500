import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { configText, enabledSensors, overlaysOf, sensorNames } from '../../../core/device/setup/sensors.ts';
import { writeSensors } from '../../../firmware-shim/setup/boot-config.ts';

const BEFORE = configText('# Küche\ndtoverlay=w1-gpio,gpiopin=5\n', [
  ...overlaysOf(['bme280']),
  'dtoverlay=i2c-sensor,sht3x,i2c0',
  'enable_uart=1',
]);
let [request, config] = ['', ''];
beforeEach(() => {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-boot-'));
  [request, config] = [join(folder, 'sensors'), join(folder, 'config.txt')];
  writeFileSync(config, BEFORE, 'latin1');
  return () => rmSync(folder, { recursive: true });
});

describe('the part that runs as root', () => {
  it('changes only the sensors in our block', async () => {
    writeFileSync(request, 'none,dht22@17\n');
    await writeSensors(request, config);
    expect(readFileSync(config, 'latin1')).toBe(BEFORE.replace('i2c-sensor,bme280', 'dht11,gpiopin=17'));
  });

  it('does nothing without a request', async () => {
    expect([await writeSensors(request, config), readFileSync(config, 'latin1')]).toEqual([0, BEFORE]);
  });

  it.each([
    ['an overlay', () => writeFileSync(request, 'disable_wifi\n'), 'unknown sensor'],
    ['a second line', () => writeFileSync(request, 'dht22\nkernel=other.img\n'), 'not a list'],
    ['a parameter', () => writeFileSync(request, 'dht22@17,pullup\n'), 'unknown sensor'],
    ['half a request', () => writeFileSync(request, 'dht22@1'), 'not a list'],
    ['a large file', () => writeFileSync(request, `${'i2c,'.repeat(600)}spi\n`), 'not a list'],
    ['a link', () => symlinkSync(config, request), 'ELOOP'],
    ['a folder', () => mkdirSync(request), 'not a regular file'],
    ['a pipe', () => execFileSync('mkfifo', [request]), 'not a regular file'],
  ])('refuses %s', async (_, make, reason) => {
    make();
    await expect(writeSensors(request, config)).rejects.toThrow(reason);
    expect(readFileSync(config, 'latin1')).toBe(BEFORE);
  });
});

it('reads every sensor back from config.txt', () => {
  for (const name of sensorNames())
    expect(enabledSensors(configText('', overlaysOf([name]))).at(-1)).toBe(name.replace('dht11', 'dht22'));
});
