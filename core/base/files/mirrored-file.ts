import { existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { errnoOf, messageOf } from '../errors/index.ts';
import { removeIfThere, syncDirectory, writeFileAtomic } from './atomic-write.ts';
import { decodeMirror, type EditRules, encodeMirror, isDamagedVersion, MIRROR_SUFFIX } from './mirror.ts';
import { isRefusedData, readProtectedFileSync, writeProtectedFile } from './protected-file.ts';

/*
 * Small text files that survive damage to, or the loss of, either the file or its mirror (see mirror.ts).
 *
 * The file is written first. After a crash between the two writes, a reader gets the new content, or the old one if the change
 * looks like damage; either is right, since the write had not returned. Writes and loads of one path must not overlap.
 */
export interface MirrorOptions extends EditRules {
  /** Leaves the file unencrypted, even in an encrypted folder. */
  isPlain?: boolean;
  /** If set, a missing file is not restored from its mirror, because users may delete it on purpose. */
  isDeletable?: boolean;
  /** Receives a warning for each repair. */
  log?: { warn(fields: object, message: string): void } | undefined;
}

/** Atomic, and readable by the owner only. On a disk with room for the file alone, the next load or write adds the mirror. */
export async function writeMirrored(
  path: string,
  data: string | Uint8Array,
  options: MirrorOptions = {},
): Promise<void> {
  await writerOf(options)(path, data);
  await writeMirror(path, Buffer.from(data), options);
}

/** The file's content, or its mirror's if the file is damaged or missing. It never writes. Throws as readProtectedFile does. */
export function readMirrored(path: string, options: MirrorOptions = {}): Buffer {
  return inspect(path, options).content;
}

/**
 * For the process that owns the file: reads and parses it, then rewrites whichever of the two is damaged, missing or outdated.
 * Undefined if there is no file. If `parse` throws, nothing is written. A repair that fails is only logged.
 */
export async function loadMirrored<T>(
  path: string,
  parse: (content: Buffer) => T,
  options: MirrorOptions = {},
): Promise<T | undefined> {
  let found: Inspection;
  try {
    found = inspect(path, options);
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT') throw error;
    await removeIfThere(path + MIRROR_SUFFIX);
    return undefined;
  }
  const value = parse(found.content);
  if (found.repair === undefined || !isOwnFolder(dirname(path))) return value;
  try {
    if (found.repair === 'mirror') await writeMirror(path, found.content, options);
    else {
      const message = `${path} was damaged or missing; restoring it from its mirror. To force an edit, delete ${path}${MIRROR_SUFFIX} first.`;
      options.log?.warn({ code: 'DATA_DAMAGED', file: path }, message);
      await writerOf(options)(path, found.content);
      // Rewrite the mirror too; otherwise the restored file would be newer than it, and later damage could pass for a user's
      // edit.
      if (options.isEdit !== undefined) await writeMirror(path, found.content, options);
    }
  } catch (error) {
    options.log?.warn({ file: path, reason: messageOf(error) }, `could not repair ${path}`);
  }
  return value;
}

/** Whether there is a file, or a mirror to restore it from. */
export function existsMirrored(path: string): boolean {
  return existsSync(path) || readMirror(path + MIRROR_SUFFIX) !== undefined;
}

/** Removes the mirror first, so that a crash cannot bring the file back. */
export async function removeMirrored(path: string): Promise<void> {
  await removeIfThere(path + MIRROR_SUFFIX);
  await removeIfThere(path);
}

interface Inspection {
  content: Buffer;
  repair?: 'file' | 'mirror';
}

function inspect(path: string, { isDeletable, isEdit, isHandWritten }: MirrorOptions): Inspection {
  // Read the mirror first (writes do the file first), so that a concurrent write never makes the file the older of the two.
  const mirrored = readMirror(path + MIRROR_SUFFIX);
  try {
    const content = readProtectedFileSync(path);
    if (mirrored?.equals(content)) return { content };
    if (mirrored === undefined) return { content, repair: 'mirror' };
    // A file that is older than its mirror has not been edited.
    const wasWritten = isEdit !== undefined && statSync(path).mtimeMs >= statSync(path + MIRROR_SUFFIX).mtimeMs;
    const isIntact = !isDamagedVersion(content, mirrored, { isHandWritten, isEdit: wasWritten ? isEdit : undefined });
    return isIntact ? { content, repair: 'mirror' } : { content: mirrored, repair: 'file' };
  } catch (error) {
    if (mirrored === undefined || isRefusedData(error) || (isDeletable && errnoOf(error) === 'ENOENT')) throw error;
    return { content: mirrored, repair: 'file' };
  }
}

function readMirror(path: string): Buffer | undefined {
  try {
    return decodeMirror(readProtectedFileSync(path));
  } catch (error) {
    if (isRefusedData(error)) throw error;
    return undefined;
  }
}

async function writeMirror(path: string, content: Buffer, options: MirrorOptions): Promise<void> {
  try {
    await writerOf(options)(path + MIRROR_SUFFIX, encodeMirror(content));
  } catch {
    // Remove the mirror if it cannot be updated, because an outdated one could bring back a revoked secret.
    await removeIfThere(path + MIRROR_SUFFIX);
    await syncDirectory(dirname(path));
  }
}

const writerOf = ({ isPlain }: MirrorOptions) => (isPlain ? writeFileAtomic : writeProtectedFile);

/** False if root runs in another user's folder, where it must not leave files that the service's user cannot read. */
function isOwnFolder(folder: string): boolean {
  return process.getuid?.() !== 0 || statSync(folder).uid === 0;
}
