import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { codeOf, errnoOf } from '../../../../core/base/errors/index.ts';
import {
  decryptBytes,
  encryptBytes,
  isRefusedData,
  MIRROR_SUFFIX,
  unknownMagicVersion,
} from '../../../../core/base/files/index.ts';
import { diskError, type LogFs } from '../../../../core/base/wal/index.ts';
import { decodeSnapshotMetadata, encodeSnapshotMetadata } from '../codec/index.ts';
import type { Snapshot } from '../raft/index.ts';
import { damaged } from './records.ts';

const SNAPSHOT_FILE = 'snapshot';
/** The snapshot and its mirror copy. The log is trimmed only after both are written, so if they differ, the older is valid too. */
export const SNAPSHOT_FILES = [SNAPSHOT_FILE, SNAPSHOT_FILE + MIRROR_SUFFIX];
const MAGIC = 0x4c_53_4e_31;
/** Magic, CRC-32 of what follows it, length of the metadata; then the metadata and the data. */
const HEADER_BYTES = 12;

export async function writeSnapshotFiles(fs: LogFs, directory: string, snapshot: Snapshot): Promise<void> {
  for (const name of SNAPSHOT_FILES) await writeSnapshotFile(fs, directory, name, snapshot);
}

/** Writes a temporary file, syncs it, renames it and syncs the directory, so that a complete snapshot always exists. */
async function writeSnapshotFile(fs: LogFs, directory: string, name: string, snapshot: Snapshot): Promise<void> {
  const { metadata, data } = snapshot;
  const encoded = encodeSnapshotMetadata(metadata);
  const header = Buffer.allocUnsafe(HEADER_BYTES);
  header.writeUInt32BE(MAGIC, 0);
  header.writeUInt32BE(encoded.length, 8);
  header.writeUInt32BE(crc32(data, crc32(encoded, crc32(header.subarray(8)))), 4);
  const key = fs.keyFor?.(directory);
  const plain = [header, encoded, data];
  const temporary = join(directory, `${SNAPSHOT_FILE}.tmp`);
  try {
    const file = await fs.open(temporary, 'create');
    try {
      await file.truncate(0);
      await file.writev(key === undefined ? plain : [encryptBytes(key, Buffer.concat(plain))], 0);
      await file.datasync();
    } finally {
      await file.close();
    }
    await fs.rename(temporary, join(directory, name));
  } catch (error) {
    // Delete the partial file: on a full disk, it takes space that the log needs.
    await fs.unlink(temporary).catch(() => {});
    throw diskError(error, `Writing ${temporary}`);
  }
  await fs.syncDirectory(directory);
}

/**
 * Loads the newest intact snapshot and repairs the other copy if it differs. Undefined if there is none. Rejects with
 * RAFT_STORAGE_DAMAGED, or the disk's error, if neither file is usable.
 */
export async function loadSnapshot(
  fs: LogFs,
  directory: string,
  onRepaired?: (path: string) => void,
): Promise<Snapshot | undefined> {
  const results = await Promise.allSettled(SNAPSHOT_FILES.map((name) => readSnapshotFile(fs, directory, name)));
  const errors: unknown[] = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []));
  if (errors.some(isRefusedData)) throw errors.find(isRefusedData);
  const found = results.map((result) => (result.status === 'fulfilled' ? result.value : undefined));
  const indexes = found.map((snapshot) => snapshot?.metadata.index ?? -1);
  const newest = found[indexes.indexOf(Math.max(...indexes))];
  if (newest === undefined) {
    // If neither copy is usable, throw a read error in preference to a corruption error, since a read error may be transient.
    if (errors.length > 0) throw errors.find((error) => codeOf(error) !== 'RAFT_STORAGE_DAMAGED') ?? errors[0];
    return undefined;
  }
  for (const [at, name] of SNAPSHOT_FILES.entries()) {
    if (indexes[at] === newest.metadata.index) continue;
    if (results[at]?.status === 'rejected') onRepaired?.(join(directory, name));
    // Ignore a failed repair, e.g. on a full disk: the next startup or checkpoint writes the file.
    await writeSnapshotFile(fs, directory, name, newest).catch(() => {});
  }
  return newest;
}

/** Undefined when there is none. Rejects with RAFT_STORAGE_DAMAGED. */
export async function readSnapshotFile(
  fs: LogFs,
  directory: string,
  name = SNAPSHOT_FILE,
): Promise<Snapshot | undefined> {
  const path = join(directory, name);
  const bytes = await readWhole(fs, path);
  try {
    return bytes && decodeSnapshotFile(decryptBytes(bytes, () => fs.keyFor?.(directory), path));
  } catch (error) {
    throw codeOf(error) === 'DATA_DAMAGED' ? damaged('the snapshot failed authentication') : error;
  }
}

/**
 * Describes an unknown snapshot version. The magic number has no checksum, so a difference of one bit is treated as corruption;
 * the magic numbers of later versions must differ by more.
 */
export function unknownSnapshotVersion(file: Buffer): string | undefined {
  const magic = file.readUInt32BE(0);
  return Number.isInteger(Math.log2(magic ^ MAGIC)) ? undefined : unknownMagicVersion(magic, MAGIC);
}

/** Throws RAFT_STORAGE_DAMAGED. */
export function decodeSnapshotFile(bytes: Buffer): Snapshot {
  if (bytes.length < HEADER_BYTES || bytes.readUInt32BE(0) !== MAGIC) throw damaged('invalid snapshot header');
  if (crc32(bytes.subarray(8)) !== bytes.readUInt32BE(4)) throw damaged('snapshot checksum mismatch');
  const dataAt = HEADER_BYTES + bytes.readUInt32BE(8);
  return { metadata: decodeSnapshotMetadata(bytes.subarray(HEADER_BYTES, dataAt)), data: bytes.subarray(dataAt) };
}

async function readWhole(fs: LogFs, path: string): Promise<Buffer | undefined> {
  try {
    const file = await fs.open(path, 'existing');
    try {
      const bytes = Buffer.allocUnsafe(await file.size());
      const read = await file.pread(bytes, 0);
      return bytes.subarray(0, read);
    } finally {
      await file.close();
    }
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}
