import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LatticeError } from '../../core/errors/index.ts';
import type { Image } from './image.ts';
import { FatVolume } from './target/fat-volume.ts';
import { bootPartition, type Partition, SECTOR_BYTES } from './target/partition-table.ts';
import { writeAll } from './target/write.ts';

/** What a plan looks at. */
const NAMES = ['cmdline.txt', 'config.txt', 'user-data', 'meta-data', 'firstrun.sh', 'rpi-preseed.toml'];

export interface BootFiles {
  partition: Partition;
  freeBytes: number;
  read: (path: string) => string | undefined;
}

/** Looks into an image before anything is written: unpacks it as far as its boot partition goes. Rejects with IMAGE_UNUSABLE. */
export async function bootFilesOf(image: Image): Promise<BootFiles> {
  const folder = await mkdtemp(join(tmpdir(), 'lattice-image-'));
  const file = await open(join(folder, 'boot.img'), 'w+', 0o600);
  try {
    let partition: Partition | undefined;
    let at = 0;
    for await (const chunk of image.chunks()) {
      if (at === 0 && chunk.byteLength < SECTOR_BYTES) break;
      partition ??= bootPartition(chunk);
      // Most of it is empty, and need not be on this disk.
      if (!isEmpty(chunk)) await writeAll(file, chunk, at);
      at += chunk.byteLength;
      if (at >= partition.offsetBytes + partition.sizeBytes) break;
    }
    if (partition === undefined || at < partition.offsetBytes + partition.sizeBytes) {
      throw new LatticeError('IMAGE_UNUSABLE', `${image.name} is truncated before the end of its boot partition.`);
    }
    await file.truncate(at);
    return await readBootFiles(file.fd, partition);
  } finally {
    await file.close();
    await rm(folder, { recursive: true });
  }
}

export async function readBootFiles(fd: number, partition: Partition): Promise<BootFiles> {
  const volume = await FatVolume.open(fd, partition);
  const texts = new Map(NAMES.map((name) => [name, volume.read(name)?.toString('utf8')]));
  const freeBytes = volume.freeBytes();
  volume.close();
  return { partition, freeBytes, read: (path) => texts.get(path) };
}

const ZEROS = Buffer.alloc(1024 * 1024);

function isEmpty(chunk: Buffer): boolean {
  return chunk.byteLength <= ZEROS.byteLength && chunk.equals(ZEROS.subarray(0, chunk.byteLength));
}
