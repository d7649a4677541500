import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync, rmSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { FakeSysfs } from './fake-sysfs.ts';
import { ShimProcess } from './shim-process.ts';

it('stops cleanly when signalled twice, as a trial release is: by systemd and by its supervisor', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'lattice-signals-'));
  const sysfs = await FakeSysfs.create();
  const config = {
    device: 'pi',
    brokers: ['mqtt://127.0.0.1:1'],
    dataDir: join(folder, 'data'),
    sysfsRoot: sysfs.root,
    buffer: { wear: 'low' },
    intervalMs: 100,
  };
  await writeFile(join(folder, 'shim.yaml'), JSON.stringify(config));
  const shim = new ShimProcess(join(folder, 'shim.yaml'));
  await shim.start();
  // Keep a sensor read in progress when SIGTERM arrives.
  const thermometer = join(sysfs.root, 'sys/bus/w1/devices/28-000000000001');
  mkdirSync(thermometer, { recursive: true });
  execFileSync('mkfifo', [join(thermometer, 'temperature')]);
  const pause = () => new Promise((resolve) => setTimeout(resolve, 500));
  await pause();
  const ended = shim.end('SIGTERM');
  await pause();
  void shim.end('SIGTERM');
  await pause();
  // Ends the read, and leaves no pipe for its retry to wait on.
  const pipe = openSync(join(thermometer, 'temperature'), 'r+');
  rmSync(thermometer, { recursive: true });
  closeSync(pipe);
  expect(await ended).toBe(0);
  await sysfs.remove();
  await rm(folder, { recursive: true });
});
