import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { systemClock } from '../../core/base/time/index.ts';
import { nodeSensorFs } from '../../firmware-shim/sensor-fs.ts';
import { Sensors } from '../../firmware-shim/sensors.ts';
import { FakeSysfs } from './fake-sysfs.ts';

it('thermometers on a wedged bus block nothing else, however many there are', async () => {
  const sysfs = await FakeSysfs.create();
  const thermometers = ['1', '2', '3', '4', '5'].map((digit) => {
    const folder = join(sysfs.root, 'sys/bus/w1/devices', `28-00000000000${digit}`);
    mkdirSync(folder, { recursive: true });
    // Opening a FIFO blocks until it has a writer, like a read on a wedged bus.
    execFileSync('mkfifo', [join(folder, 'temperature')]);
    return join(folder, 'temperature');
  });
  const sensors = new Sensors({ fs: nodeSensorFs(sysfs.root), clock: systemClock });
  let isRead = false;
  const reading = sensors.read().finally(() => {
    isRead = true;
  });
  while (!isRead) {
    await new Promise((resolve) => setTimeout(resolve, 3_000));
    // Unblock the pending reads.
    for (const path of thermometers) closeSync(openSync(path, 'r+'));
  }
  expect(await reading).toMatchObject({ cpu_temperature: 48.312, pressure: expect.any(Number), load1: 0.52 });
  await sysfs.remove();
});
