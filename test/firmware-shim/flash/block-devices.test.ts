import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { exitCodeOf } from '../../../core/base/errors/index.ts';
import { chooseTarget, confirmationOf, parseLsblk } from '../../../firmware-shim/flash/target/block-devices.ts';

/** A laptop with an encrypted disk, a zram device marked removable, and several external drives. */
const devices = parseLsblk(readFileSync(new URL('lsblk.json', import.meta.url), 'utf8'));
const limits = { sizeBytesMax: 256 * 1024 ** 3, allowVirtual: false };

it.each([
  ['/dev/nvme0n1', 'contains the running system'],
  ['/dev/nvme0n1p2', 'contains the running system'],
  ['/dev/mapper/luks-root', 'contains the running system'],
  ['/dev/zram0', 'is a RAM disk'],
  ['/dev/sda', 'is not removable'],
  ['/dev/sdb1', 'is a partition'],
  ['/dev/sdc', 'has 3.6 TiB'],
  ['/dev/sdd', 'has no card inserted'],
  ['/dev/sde', 'is write-protected'],
  ['/dev/sdf', 'is mounted at /media/ann/PHOTOS'],
  ['/dev/sdg', 'is part of md0'],
  ['/dev/loop0', 'is virtual (loop); pass --allow-virtual'],
  ['/dev/sdz', 'is not listed'],
])('%s %s, and the candidates are named', (path, reason) => {
  let error: unknown;
  try {
    chooseTarget(devices, path, limits);
  } catch (thrown) {
    error = thrown;
  }
  expect(exitCodeOf(error)).toBe(4);
  expect(String(error)).toContain(`${path} ${reason}`);
  expect(String(error)).toContain('/dev/sdb 29.7 GiB Generic STORAGE_DEVICE 000000001536; /dev/mmcblk0 59.5 GiB');
});

it('accepts a card in a reader, and a loop device on request, but never the root disk, memory or a built-in disk', () => {
  expect(confirmationOf(chooseTarget(devices, '/dev/sdb', limits))).toBe('sdb 000000001536');
  expect(chooseTarget(devices, '/dev/mmcblk0', limits).name).toBe('mmcblk0');
  const all = { sizeBytesMax: Number.MAX_SAFE_INTEGER, allowVirtual: true };
  expect(confirmationOf(chooseTarget(devices, '/dev/loop0', all))).toBe('loop0 67108864');
  for (const path of ['/dev/nvme0n1', '/dev/zram0', '/dev/sda'])
    expect(() => chooseTarget(devices, path, all)).toThrow(path);
});

it('a soldered chip is not a card, though it is on the MMC bus', () => {
  const card = { ro: false, rm: false, hotplug: true, type: 'disk' };
  const sizes = { mmcblk0: 64e9, mmcblk0boot0: 4e6, mmcblk0boot1: 4e6, mmcblk1: 32e9 };
  const found = Object.entries(sizes).map(([name, size]) => ({ ...card, name, path: `/dev/${name}`, size }));
  const list = parseLsblk(JSON.stringify({ blockdevices: found }));
  expect(chooseTarget(list, '/dev/mmcblk1', limits).name).toBe('mmcblk1');
  for (const name of ['mmcblk0', 'mmcblk0boot0']) {
    expect(() => chooseTarget(list, `/dev/${name}`, limits)).toThrow(
      /is not removable\. Writable cards: \/dev\/mmcblk1 [^;]*$/,
    );
  }
});
