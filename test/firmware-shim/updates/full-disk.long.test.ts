import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { chunkHash } from '../../../core/device/artifacts/index.ts';
import { DeviceLogin } from '../../../core/device/link/index.ts';
import { stepUpdate } from '../../../core/device/updates/index.ts';
import { shimConfigSchema } from '../../../firmware-shim/config.ts';
import { openShimUpdates } from '../../../firmware-shim/updates/index.ts';
import { launchRelease } from '../../../firmware-shim/updates/launch.ts';
import { ReleaseFolder } from '../../../firmware-shim/updates/release-folder.ts';
import { nodeSlotFs } from '../../../firmware-shim/updates/slot-fs.ts';

let dataDir: string;
let directory: string;
beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'lattice-full-'));
  directory = join(dataDir, 'releases');
  // Install a release that exits immediately, and leave it in its trial period.
  const folder = new ReleaseFolder({ directory, onDamaged: expect.fail });
  const program = Buffer.from('process.exit(3);');
  const writer = await folder.begin('a', [chunkHash(program)]);
  await writer.write(program);
  await writer.finish();
  await folder.save(stepUpdate(await folder.load(), { type: 'fetched', wanted: { version: 1, attempt: 1 } }).state);
});
afterEach(() => rm(dataDir, { recursive: true }));

it('rolls back a release that exits at once, even on a full disk', async () => {
  const write = () => Promise.reject(new Error('ENOSPC: no space left on device'));
  const launched = launchRelease({
    folder: new ReleaseFolder({ directory, fs: { ...nodeSlotFs, write }, onDamaged: expect.fail }),
    args: [],
    bufferDirectory: join(dataDir, 'readings'),
    trialMsMax: 8_000,
    silentMsMax: 8_000,
    clock: systemClock,
    onFault: () => {},
  });
  await expect(launched).resolves.toBeUndefined();
});

it('does not consider a release healthy because its fallback program is healthy', async () => {
  const config = shimConfigSchema.parse({ dataDir, updates: { keys: ['0'.repeat(64)], stayMs: 100 } });
  let acknowledged = 0;
  const updater = await openShimUpdates(config, {
    account: new DeviceLogin({ releaseKeys: [] }),
    acknowledged: () => acknowledged++,
    onChange: () => {},
    restart: () => {},
    clock: systemClock,
    random: seededRandom(1),
    log: pino({ level: 'silent' }),
  });
  updater?.start();
  updater?.linkUp();
  await delay(systemClock, 1_000);
  await updater?.stop();
  expect(await new ReleaseFolder({ directory, onDamaged: expect.fail }).load()).toMatchObject({ provenVersion: 0 });
});
