import fs, { constants } from 'node:fs';
import promises, { type FileHandle } from 'node:fs/promises';
import { resolve, sep } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { setImmediate } from 'node:timers/promises';
import { nodeLogFs } from '../../../core/base/wal/index.ts';
import { Patches } from './patches.ts';

/** Whether a call needs free space, or only a disk that accepts changes. */
type Change = 'grow' | 'edit';
const BY_PATH: Record<string, Change> = {
  writeFile: 'grow',
  appendFile: 'grow',
  mkdir: 'grow',
  link: 'edit',
  rename: 'edit',
  unlink: 'edit',
  rm: 'edit',
  rmdir: 'edit',
  chmod: 'edit',
  utimes: 'edit',
};
const MESSAGES = { ENOSPC: 'no space left on device', EROFS: 'read-only file system', EIO: 'i/o error' };
const SQLITE_MESSAGES = {
  ENOSPC: 'database or disk is full',
  EROFS: 'attempt to write a readonly database',
  EIO: 'disk I/O error',
};

const disks = new Set<TestDisk>();
const patches = new Patches();

/**
 * The disk under one folder, as this thread sees it. The files are real, but the logs' syncs are skipped, and writes fail on demand.
 * Reads always work. Write streams and other processes are not affected.
 */
export class TestDisk {
  readonly folder: string;
  /** What `statfs` reports, if not the real figure. Writes do not reduce it. */
  freeBytes: number | undefined;
  #fault: 'EROFS' | 'EIO' | undefined;

  constructor(folder: string) {
    this.folder = folder;
    if (disks.size === 0) intercept();
    disks.add(this);
  }

  /** At 0 bytes, writes fail with ENOSPC, while files can still be renamed and deleted. */
  fill(freeBytes = 0): void {
    this.freeBytes = freeBytes;
  }

  /** Every change fails, also to a file that is already open. */
  break(fault: 'EROFS' | 'EIO' = 'EIO'): void {
    this.#fault = fault;
  }

  repair(): void {
    this.#fault = undefined;
    this.freeBytes = undefined;
  }

  detach(): void {
    if (disks.delete(this) && disks.size === 0) patches.undo();
  }

  check(change: Change, { isSqlite = false } = {}): void {
    const code = this.#fault ?? (change === 'grow' && this.freeBytes === 0 ? 'ENOSPC' : undefined);
    if (code === undefined) return;
    if (isSqlite) throw Object.assign(new Error(SQLITE_MESSAGES[code]), { code: 'ERR_SQLITE_ERROR' });
    throw Object.assign(new Error(`${code}: ${MESSAGES[code]}`), { code });
  }
}

function diskOf(path: unknown): TestDisk | undefined {
  if (typeof path !== 'string') return undefined;
  const inside = resolve(path) + sep;
  return [...disks].find(({ folder }) => inside.startsWith(folder + sep));
}

/** A method that calls `check` with its first argument before it runs. */
function checked(target: object, name: string, check: (first: never) => void, { isAsync = false } = {}) {
  const original = Reflect.get(target, name).bind(target);
  const call = (...args: unknown[]): unknown => {
    check(args[0] as never);
    return original(...args);
  };
  return { [name]: isAsync ? async (...args: unknown[]) => call(...args) : call };
}

function intercept(): void {
  for (const [name, change] of Object.entries(BY_PATH)) {
    const check = (path: string): void => {
      if (name !== 'mkdir' || !fs.existsSync(path)) diskOf(path)?.check(change);
    };
    patches.assign(promises, checked(promises, name, check, { isAsync: true }));
    patches.assign(fs, checked(fs, `${name}Sync`, check));
  }
  patches.assign(nodeLogFs, { rename: promises.rename, unlink: promises.unlink });
  const { statfs } = promises;
  patches.assign<object>(promises, {
    async statfs(path: string) {
      const [stats, freeBytes] = [await statfs(path), diskOf(path)?.freeBytes];
      const blocks = freeBytes === undefined ? stats.bavail : Math.floor(freeBytes / stats.bsize);
      return Object.assign(stats, { bavail: blocks, bfree: blocks });
    },
  });
  interceptOpenFiles();
  interceptSqlite();
}

function interceptOpenFiles(): void {
  const { open } = promises;
  const { openSync } = fs;
  const byDescriptor = new Map<number, TestDisk | undefined>();
  const checkedFlags = (path: unknown, flags: string | number = 'r'): string | number => {
    const isWrite = typeof flags === 'string' ? flags !== 'r' : (flags & (constants.O_WRONLY | constants.O_RDWR)) !== 0;
    if (isWrite) diskOf(path)?.check('edit');
    return typeof flags === 'number' && diskOf(path) ? flags & ~constants.O_DSYNC : flags;
  };
  patches.assign(promises, {
    open: async (path, flags, mode) => onDisk(await open(path, checkedFlags(path, flags), mode), diskOf(path)),
  });
  patches.assign(fs, {
    openSync(path, flags, mode) {
      const descriptor = openSync(path, checkedFlags(path, flags), mode);
      byDescriptor.set(descriptor, diskOf(path));
      return descriptor;
    },
    ...checked(fs, 'writeSync', (descriptor) => byDescriptor.get(descriptor)?.check('grow')),
    ...checked(fs, 'closeSync', (descriptor) => byDescriptor.delete(descriptor)),
  });
}

function onDisk(handle: FileHandle, disk: TestDisk | undefined): FileHandle {
  if (disk === undefined) return handle;
  const sync = async (): Promise<void> => disk.check('edit');
  // Write on this thread. With fsync skipped, the write itself costs less than handing it to libuv's thread pool.
  const writev = async (buffers: Uint8Array[], position?: number) =>
    setImmediate({ buffers, bytesWritten: fs.writevSync(handle.fd, buffers, position) });
  Object.assign(handle, { sync, datasync: sync, writev });
  for (const name of ['write', 'writev', 'writeFile', 'appendFile', 'truncate']) {
    const check = (): void => disk.check(name === 'truncate' ? 'edit' : 'grow');
    Object.assign(handle, checked(handle, name, check, { isAsync: true }));
  }
  return handle;
}

/** Injects disk faults into SQLite at each COMMIT, since its native I/O bypasses the patched `node:fs` functions. */
function interceptSqlite(): void {
  const { exec } = DatabaseSync.prototype;
  patches.assign(DatabaseSync.prototype, {
    exec(this: DatabaseSync, sql) {
      if (sql === 'COMMIT') diskOf(this.location())?.check('grow', { isSqlite: true });
      exec.call(this, sql);
    },
  });
}
