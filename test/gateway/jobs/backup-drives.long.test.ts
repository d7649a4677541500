import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { isOffDisk, isUnmounted, lacksDrive, listDrives } from '../../../gateway/jobs/backups/drives.ts';
import { scratchFolder } from '../../core/base/wal/support.ts';
import { ROOT } from '../../support/mesh.ts';

it('lists a drive, but not another partition of the data folder’s disk', async ({ skip }) => {
  const cwd = await scratchFolder();
  const [data, other] = [join(cwd, 'data'), join(cwd, 'my drive')];
  const sh = (script: string) => spawnSync('sh', ['-ec', script], { cwd });
  onTestFinished(() => void sh('umount data "my drive" || true; losetup -d "$(cat loop)"'));
  const made = sh(`mkdir data "my drive"; truncate -s 16M card; losetup -fP --show card >loop; card=$(cat loop)
    addpart $card 1 2048 8192; addpart $card 2 10240 16384
    mkfs.ext4 -q "$card"p1; mkfs.ext4 -q "$card"p2; mount "$card"p1 data; mount "$card"p2 "my drive"`);
  skip(made.status !== 0, 'needs root and a loop device');
  expect([await isOffDisk(other, cwd), await isOffDisk(other, data)]).toEqual([true, false]);
  const seenFrom = async (meshDir: string) => (await listDrives(meshDir)).filter(({ path }) => path === other);
  expect(await seenFrom(cwd)).toMatchObject([
    { fileSystem: 'ext4', freeBytes: expect.any(Number), problem: undefined },
  ]);
  expect(await seenFrom(data)).toEqual([]);
});

it.runIf(process.platform === 'linux')('knows where a drive belongs', async () => {
  const folder = await scratchFolder();
  const fstab = join(folder, 'fstab');
  writeFileSync(
    fstab,
    `UUID=1 / ext4\n/swap none swap\n#UUID=2 ${folder}/old ext4\nUUID=3 ${folder}/my\\040usb/ vfat nofail\n`,
  );
  expect(
    await Promise.all(['my usb/lattice', 'my usb2', 'old'].map((name) => isUnmounted(join(folder, name), fstab))),
  ).toEqual([true, false, false]);
  expect(await Promise.all(['/media/nobody/GONE/lattice', join(folder, 'new')].map(lacksDrive))).toEqual([true, false]);
});

it.runIf(process.getuid?.() === 0)('names the folder that the service may not enter', async () => {
  const home = await scratchFolder();
  mkdirSync(join(home, 'USB'));
  const script = `const { checkFolder } = await import('${ROOT}/gateway/jobs/backups/files.ts');
    process.setuid(65534);
    await checkFolder('${home}/USB', '/data').catch((error) => console.log(error.message));`;
  const closed = /may not enter (.*);/.exec(String(execFileSync(process.execPath, ['-e', script])))?.[1];
  expect(home).toContain(closed);
});
