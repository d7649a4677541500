import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { z } from 'zod';
import { errnoOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type BootFiles, readBootFiles } from './boot-files.ts';
import type { Image } from './image.ts';
import type { NodeIdentity } from './plan/identity.ts';
import {
  MANIFEST_PATH,
  type Manifest,
  manifestSchema,
  type PlannedFile,
  sha256,
  UNFINISHED_PATH,
} from './plan/plan.ts';
import { FatVolume } from './target/fat-volume.ts';
import { bootPartition, type Partition, SECTOR_BYTES } from './target/partition-table.ts';
import { digestOf, forgetCached, writeAll, writeImage } from './target/write.ts';

/*
 * This marker replaces the partition table until the card is written and verified. An interrupted card therefore does not boot,
 * and `--verify` can detect it.
 */
const MARK = 'LATTICE FLASH UNFINISHED\n';
const unfinishedSchema = z.object({ image: z.string(), node: z.string() });

export interface Target {
  path: string;
  /** False for a plain file, which is created if missing. */
  isDevice: boolean;
}

export interface CardInput {
  target: Target;
  partition: Partition;
  identity: NodeIdentity;
  files: readonly PlannedFile[];
}

/**
 * Writes and verifies the image, then adds and verifies the files. The partition table is written last, so an interrupted card
 * cannot boot. Rejects with FLASH_DIFFERS, IMAGE_UNUSABLE or a disk error.
 */
export async function writeCard(
  image: Image,
  input: CardInput & { onProgress: (doing: 'writing' | 'reading back', doneBytes: number) => void },
): Promise<void> {
  const { target, partition, identity, onProgress } = input;
  const mark = unfinishedSector({ image: image.name, node: identity.node });
  const flags = writing(target) | (target.isDevice ? 0 : constants.O_CREAT);
  const written = await using(target.path, flags, async (file) => {
    if (!target.isDevice) await file.truncate(image.sizeBytes);
    return writeImage(file, image, mark, (bytes) => onProgress('writing', bytes));
  });
  await forgetCached(target.path);
  const rest = { fromByte: partition.offsetBytes + partition.sizeBytes, toByte: image.sizeBytes };
  const restSha256 = await using(target.path, constants.O_RDONLY, async (file) => {
    const whole = { fromByte: 0, toByte: image.sizeBytes };
    const options = { first: written.first, onProgress: (bytes: number) => onProgress('reading back', bytes) };
    if ((await digestOf(file, whole, options)) !== written.sha256) {
      throw new LatticeError('FLASH_DIFFERS', `The data read back from ${target.path} differs from the data written.`);
    }
    return digestOf(file, rest);
  });
  await addFiles(input, { image: image.name, rest: { ...rest, sha256: restSha256 } });
  await using(target.path, writing(target), async (file) => {
    await writeAll(file, written.first, 0);
    await file.sync();
  });
  await forgetCached(target.path);
  if (!(await firstSector(target.path)).equals(written.first)) {
    throw new LatticeError('FLASH_DIFFERS', `The partition table of ${target.path} failed verification.`);
  }
}

function firstSector(path: string): Promise<Buffer> {
  return using(path, constants.O_RDONLY, async (file) => {
    const sector = Buffer.alloc(SECTOR_BYTES);
    await file.read(sector, 0, SECTOR_BYTES, 0);
    return sector;
  });
}

/** Reads the boot files of a flashed card. Rejects with IMAGE_UNUSABLE. */
export async function bootFilesOnCard(path: string): Promise<BootFiles> {
  const partition = bootPartition(await firstSector(path));
  return using(path, constants.O_RDONLY, (file) => readBootFiles(file.fd, partition));
}

/** Writes a new identity to a flashed card. Rejects as writeCard does. */
export async function writeIdentity(input: CardInput): Promise<void> {
  const rest = { fromByte: 0, toByte: 0, sha256: sha256(Buffer.alloc(0)) };
  await addFiles(input, { image: 'as it was', rest });
}

async function addFiles(input: CardInput, about: Pick<Manifest, 'image' | 'rest'>): Promise<void> {
  const { target, partition, identity, files } = input;
  const { node, site, instance } = identity;
  const digests = new Map(files.map(({ path, content }) => [path, sha256(content)]));
  const manifest = await using(target.path, writing(target), async (file) => {
    // Makes an image file private, since it is about to hold secrets. chmod fails on FAT, which is ignored.
    if (!target.isDevice) await file.chmod(0o600).catch(() => {});
    const volume = await FatVolume.open(file.fd, partition);
    volume.write(UNFINISHED_PATH, Buffer.from(node));
    for (const { path, content } of files) volume.write(path, content);
    // Also checksums the system's own files, such as the kernel, which can be corrupted just as easily.
    const ours = new Set([...digests.keys(), UNFINISHED_PATH, MANIFEST_PATH].map((path) => path.toLowerCase()));
    for (const path of volume.files()) {
      if (!ours.has(path.toLowerCase())) digests.set(path, sha256(volume.read(path) as Buffer));
    }
    const written: Manifest = { node, site, instance, ...about, files: Object.fromEntries(digests) };
    volume.write(MANIFEST_PATH, Buffer.from(`${JSON.stringify(written, null, 2)}\n`));
    await file.sync();
    volume.remove(UNFINISHED_PATH);
    volume.close();
    await file.sync();
    return written;
  });
  await forgetCached(target.path);
  await using(target.path, constants.O_RDONLY, (file) => checkFiles(file, partition, manifest));
}

/**
 * Verifies a card that has not booted yet. Resolves with its manifest, if it has one. Rejects with FLASH_UNFINISHED or
 * FLASH_DIFFERS.
 */
export async function verifyCard(path: string): Promise<Manifest | undefined> {
  await forgetCached(path);
  const first = await firstSector(path);
  const unfinished = parseUnfinished(first);
  if (unfinished !== undefined) {
    const { image, node } = unfinished;
    throw new LatticeError('FLASH_UNFINISHED', `Flashing ${path} for ${node} from ${image} was interrupted.`);
  }
  return using(path, constants.O_RDONLY, async (file) => {
    const partition = bootPartition(first);
    const volume = await FatVolume.open(file.fd, partition);
    const node = volume.read(UNFINISHED_PATH);
    const text = volume.read(MANIFEST_PATH);
    volume.close();
    if (node !== undefined)
      throw new LatticeError('FLASH_UNFINISHED', `Reprovisioning ${path} as ${node} was interrupted.`);
    if (text === undefined) return undefined;
    const manifest = manifestIn(text, path);
    await checkFiles(file, partition, manifest);
    if ((await digestOf(file, manifest.rest)) !== manifest.rest.sha256) {
      throw new LatticeError('FLASH_DIFFERS', `${path} has changed beyond its boot partition.`);
    }
    return manifest;
  });
}

function manifestIn(text: Buffer, path: string): Manifest {
  try {
    return manifestSchema.parse(JSON.parse(text.toString('utf8')));
  } catch (cause) {
    throw new LatticeError('FLASH_DIFFERS', `${path}: ${MANIFEST_PATH} is corrupt.`, { cause });
  }
}

async function checkFiles(file: FileHandle, partition: Partition, { files }: Manifest): Promise<void> {
  const volume = await FatVolume.open(file.fd, partition);
  const wrong = Object.entries(files).filter(([path, digest]) => {
    const content = volume.read(path);
    return content === undefined || sha256(content) !== digest;
  });
  volume.close();
  if (wrong.length === 0) return;
  throw new LatticeError(
    'FLASH_DIFFERS',
    `These files failed verification: ${wrong.map(([path]) => path).join(', ')}.`,
  );
}

/** O_EXCL makes opening a block device fail while it is in use, as after a desktop automounts the card. */
function writing({ isDevice }: Target): number {
  return constants.O_RDWR | (isDevice ? constants.O_EXCL : 0);
}

/** Opens a target for `work`, translating common errors into clear messages. */
async function using<T>(path: string, flags: number, work: (file: FileHandle) => Promise<T>): Promise<T> {
  let file: FileHandle | undefined;
  try {
    file = await open(path, flags, 0o600);
    return await work(file);
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    const errno = errnoOf(cause);
    if (errno === 'EACCES' || errno === 'EPERM') {
      throw new LatticeError('USAGE', `Permission denied on ${path}; use sudo.`, { cause });
    }
    if (errno === 'EBUSY') throw new LatticeError('REFUSED_FOR_SAFETY', `${path} is in use.`, { cause });
    throw new LatticeError(errno === 'ENOSPC' ? 'DISK_FULL' : 'DISK_FAILED', `${path}: ${messageOf(cause)}.`, {
      cause,
    });
  } finally {
    await file?.close();
  }
}

type Unfinished = z.infer<typeof unfinishedSchema>;

function unfinishedSector({ image, node }: Unfinished): Uint8Array {
  const sector = Buffer.alloc(SECTOR_BYTES);
  // Truncates long image names, so that the text ends before the partition table's offset.
  sector.write(`${MARK}${JSON.stringify({ image: image.slice(-100), node })}\n`);
  return sector;
}

/** Undefined if the sector has no marker. */
function parseUnfinished(sector: Uint8Array): Unfinished | undefined {
  const text = Buffer.from(sector).toString('utf8');
  if (!text.startsWith(MARK)) return undefined;
  const json = text.slice(MARK.length, text.indexOf('\n', MARK.length));
  return unfinishedSchema.parse(JSON.parse(json));
}
