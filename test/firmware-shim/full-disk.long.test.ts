import { spawnSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Shim, shimConfigSchema, startShim } from '../../firmware-shim/index.ts';
import { eventually } from '../support/eventually.ts';
import { PlainBroker } from '../support/plain-broker.ts';
import { FakeSysfs } from './fake-sysfs.ts';

const card = await mkdtemp(join(tmpdir(), 'lattice-card-'));
const mounting = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=4m', 'tmpfs', card], { encoding: 'utf8' });
const isMounted = mounting.status === 0;
const reason = isMounted ? '' : ' (needs permission to mount a tmpfs: run as root)';
afterAll(async () => {
  if (isMounted) spawnSync('umount', ['-l', card]);
  await rm(card, { recursive: true, force: true });
});

describe.skipIf(!isMounted)(`a card that is full${reason}`, () => {
  let sysfs: FakeSysfs;
  let broker: PlainBroker;
  let shim: Shim | undefined;
  beforeEach(async () => {
    sysfs = await FakeSysfs.create();
    broker = await new PlainBroker().start();
  });
  afterEach(async () => {
    await shim?.stop();
    await broker.kill();
    await sysfs.remove();
  });
  const start = async (): Promise<Shim> => {
    const config = shimConfigSchema.parse({
      device: 'pi',
      brokers: [broker.url],
      dataDir: join(card, 'data'),
      sysfsRoot: sysfs.root,
      intervalMs: 500,
      buffer: { wear: 'low', bytesMax: 1024 * 1024 },
      time: { waitMsMax: 0 },
    });
    shim = await startShim(config, { log: pino({ level: 'silent' }) });
    return shim;
  };

  it('does not stop the shim from starting or from publishing its readings', async () => {
    const first = await start();
    await eventually(() => expect(broker.readings().size).toBeGreaterThan(0));
    await first.stop();
    await writeFile(join(card, 'ballast'), Buffer.alloc(8 * 1024 * 1024)).catch(() => {});
    const before = broker.readings().size;
    await start();
    await eventually(() => expect(broker.readings().size).toBeGreaterThan(before));
  });
});
