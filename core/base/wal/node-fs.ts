import { constants } from 'node:fs';
import { type FileHandle, mkdir, open, readdir, rename, unlink } from 'node:fs/promises';
import { errnoOf } from '../errors/index.ts';
import { keyFor, lockDirectory, machineBoot } from '../files/index.ts';
import type { LogFile, LogFs } from './fs.ts';

/** Runs on libuv's thread pool, so a slow sync never blocks the event loop. */
export const nodeLogFs: LogFs = {
  async makeDirectory(path) {
    await mkdir(path, { recursive: true });
  },
  readDirectory: (path) => readdir(path),
  open: (path, mode) => openFile(path, SYNCED_WRITES | (mode === 'create' ? constants.O_CREAT : 0)),
  openUnsynced: (path) => openFile(path, 0),
  rename,
  unlink,
  async syncDirectory(path) {
    const handle = await open(path, 'r');
    try {
      await handle.sync();
    } finally {
      await handle.close();
    }
  },
  machineBoot,
  lock: lockDirectory,
  keyFor,
};

/**
 * O_DSYNC combines the write and fdatasync in one trip to the thread pool. Outside Linux the flag is missing or weaker (macOS
 * does not flush the drive's cache).
 */
const SYNCED_WRITES = process.platform === 'linux' ? constants.O_DSYNC : 0;

async function openFile(path: string, flags: number): Promise<LogFile> {
  const handle = await open(path, constants.O_RDWR | flags).catch((error: unknown) => {
    // A log stays readable on a disk that has turned read-only.
    if (errnoOf(error) !== 'EROFS' || flags & constants.O_CREAT) throw error;
    return open(path, 'r');
  });
  // Starts false, so that the first datasync is never skipped: another process may have left unsynced data in the file.
  let isSynced = false;
  return {
    size: async () => (await handle.stat()).size,
    writev: (buffers, offset) => writeAll(handle, buffers, offset),
    pread: (buffer, offset) => readFully(handle, buffer, offset),
    truncate: (bytes) => {
      isSynced = false;
      return handle.truncate(bytes);
    },
    async datasync() {
      if (isSynced) return;
      await handle.datasync();
      isSynced = (flags & SYNCED_WRITES) !== 0;
    },
    close: () => handle.close(),
  };
}

/** A nearly full disk accepts a partial write before failing, so loop until done or rejected. */
async function writeAll(handle: FileHandle, buffers: Uint8Array[], offset: number): Promise<void> {
  let rest = buffers;
  let at = offset;
  for (;;) {
    let { bytesWritten } = await handle.writev(rest, at);
    at += bytesWritten;
    let index = 0;
    while (index < rest.length && bytesWritten >= rest[index]!.length) bytesWritten -= rest[index++]!.length;
    if (index === rest.length) return;
    rest = [rest[index]!.subarray(bytesWritten), ...rest.slice(index + 1)];
  }
}

async function readFully(handle: FileHandle, buffer: Uint8Array, offset: number): Promise<number> {
  let filled = 0;
  while (filled < buffer.length) {
    const { bytesRead } = await handle.read(buffer, filled, buffer.length - filled, offset + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return filled;
}
