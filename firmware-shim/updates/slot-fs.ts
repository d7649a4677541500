import { open, readFile, rename, symlink, truncate } from 'node:fs/promises';
import { errnoOf } from '../../core/base/errors/index.ts';
import { makePrivateDirectory, removeIfThere, syncDirectory } from '../../core/base/files/index.ts';

/** The release folder's file system. Power may fail between or during any calls. */
export interface SlotFs {
  makeDirectory(path: string): Promise<void>;
  /** Undefined if the file is missing. */
  read(path: string): Promise<Buffer | undefined>;
  /** Returns fewer bytes at the end of the file, and none if it is missing. */
  readAt(path: string, position: number, bytes: number): Promise<Buffer>;
  /** Replaces the content; not durable until `sync`. */
  write(path: string, bytes: Uint8Array): Promise<void>;
  append(path: string, bytes: Uint8Array): Promise<void>;
  truncate(path: string, bytes: number): Promise<void>;
  sync(path: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** A symbolic link. */
  link(target: string, path: string): Promise<void>;
  /** Ignores a missing file. */
  remove(path: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
}

/** Creates files with owner-only access. */
export const nodeSlotFs: SlotFs = {
  makeDirectory: makePrivateDirectory,
  async read(path) {
    try {
      return await readFile(path);
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return undefined;
      throw error;
    }
  },
  async readAt(path, position, bytes) {
    const buffer = Buffer.alloc(bytes);
    try {
      const file = await open(path, 'r');
      const { bytesRead } = await file.read(buffer, 0, bytes, position).finally(() => file.close());
      return buffer.subarray(0, bytesRead);
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return Buffer.alloc(0);
      throw error;
    }
  },
  write: (path, bytes) => put(path, 'w', bytes),
  append: (path, bytes) => put(path, 'a', bytes),
  truncate,
  async sync(path) {
    const file = await open(path, 'r+');
    await file.datasync().finally(() => file.close());
  },
  rename,
  link: symlink,
  remove: removeIfThere,
  syncDirectory,
};

async function put(path: string, flags: 'w' | 'a', bytes: Uint8Array): Promise<void> {
  const file = await open(path, flags, 0o600);
  await file.writeFile(bytes).finally(() => file.close());
}
