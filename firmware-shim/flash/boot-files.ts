import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { decodeText } from '../../core/base/bytes/index.ts';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { I2C_OVERLAY_PATH } from '../../core/device/setup/sensors.ts';
import type { Image } from './image.ts';
import { SETTINGS_FILES } from './plan/card-settings.ts';
import { FatVolume } from './target/fat-volume.ts';
import { bootPartition, type Partition, SECTOR_BYTES } from './target/partition-table.ts';
import { writeAll } from './target/write.ts';

const TEXTS = ['cmdline.txt', 'config.txt', 'issue.txt', 'lattice/shim.yaml', 'meta-data', ...SETTINGS_FILES];
/** Kernel files that identify 32-bit Raspberry Pi OS. It also ships kernel8.img, so that file does not prove a 64-bit image. */
const KERNEL_32_BIT = /^kernel(7l?)?\.img$/i;

export interface BootFiles {
  partition: Partition;
  freeBytes: number;
  read: (path: string) => string | undefined;
}

/** Reads an image's boot files, decompressing only as far as the boot partition. Rejects with IMAGE_UNUSABLE. */
export async function bootFilesOf(image: Image): Promise<BootFiles> {
  if (/(?<![a-z])armhf(?![a-z])/.test(image.name)) throw not64Bit('its name contains armhf');
  const folder = await mkdtemp(join(tmpdir(), 'lattice-image-'));
  const file = await open(join(folder, 'boot.img'), 'w+', 0o600);
  try {
    let partition: Partition | undefined;
    let at = 0;
    for await (const chunk of image.chunks()) {
      if (at === 0 && chunk.byteLength < SECTOR_BYTES) break;
      partition ??= bootPartition(chunk);
      // Skips zero chunks, keeping the temporary file sparse.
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
  const read = bootTexts(volume.files(), (path) => volume.read(path));
  const freeBytes = volume.freeBytes();
  volume.close();
  return { partition, freeBytes, read };
}

/** Loads the files that a plan needs, also if a Windows editor has saved them. Throws IMAGE_UNUSABLE. */
export function bootTexts(paths: readonly string[], load: (path: string) => Buffer | undefined): BootFiles['read'] {
  const kernel = paths.find((path) => KERNEL_32_BIT.test(path));
  if (kernel !== undefined) throw not64Bit(`it has ${kernel}`);
  const texts = new Map([[I2C_OVERLAY_PATH, load(I2C_OVERLAY_PATH)?.toString('utf8')]]);
  for (const path of TEXTS) {
    const content = load(path);
    try {
      texts.set(path, content && decodeText(content));
    } catch (cause) {
      throw new LatticeError('IMAGE_UNUSABLE', `${path}: ${messageOf(cause)}.`, { cause });
    }
  }
  return (path) => texts.get(path);
}

function not64Bit(evidence: string): LatticeError {
  return new LatticeError(
    'IMAGE_UNUSABLE',
    `This is a 32-bit system (${evidence}). Use Raspberry Pi OS Lite (64-bit), *-arm64-lite.img.xz, on a Pi 3, Zero 2 W or newer.`,
  );
}

const ZEROS = Buffer.alloc(1024 * 1024);

function isEmpty(chunk: Buffer): boolean {
  return chunk.byteLength <= ZEROS.byteLength && chunk.equals(ZEROS.subarray(0, chunk.byteLength));
}
