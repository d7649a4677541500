import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it } from 'vitest';
import { delay } from '../../core/base/time/index.ts';
import { shimConfigSchema, startShim } from '../../firmware-shim/index.ts';
import { eventually } from '../support/eventually.ts';
import { PlainBroker } from '../support/plain-broker.ts';
import { SteppedClock } from '../support/stepped-clock.ts';
import { FakeSysfs } from './fake-sysfs.ts';

/** The process exits after four seconds, losing anything still in memory; see core/base/process/host.ts. */
const STOP_MS_MAX = 4_000;

it('flushes buffered readings to disk in time on stop, despite a slow thermometer', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'lattice-stop-'));
  const sysfs = await FakeSysfs.create();
  const broker = await new PlainBroker().start();
  const clock = new SteppedClock();
  const start = () =>
    startShim(
      shimConfigSchema.parse({
        device: 'pi',
        brokers: [broker.url],
        dataDir,
        sysfsRoot: sysfs.root,
        intervalMs: 100,
        buffer: { wear: 'low' },
        time: { mode: 'system' },
      }),
      { log: pino({ level: 'silent' }), clock },
    );
  await broker.kill();
  const shim = await start();
  await eventually(() => expect(shim.counts().recorded).toBeGreaterThan(5));
  const folder = join(sysfs.root, 'sys/bus/w1/devices/28-000000000001');
  mkdirSync(folder, { recursive: true });
  const temperature = join(folder, 'temperature');
  execFileSync('mkfifo', [temperature]);
  await delay(clock, 500);
  const { recorded } = shim.counts();
  await clock.within(STOP_MS_MAX, () => shim.stop());
  closeSync(openSync(temperature, 'r+'));
  await shim.stop();
  await rm(folder, { recursive: true });
  await broker.start();
  const again = await start();
  await eventually(() => expect(broker.readings().size).toBeGreaterThan(recorded));
  await again.stop();
  await broker.kill();
  await sysfs.remove();
  await rm(dataDir, { recursive: true });
});
