import { type LogFs, nodeLogFs } from '../../core/base/wal/index.ts';

/** The real disk, except that an operation fails when `failureOf` returns an errno for it. */
export class FailingDisk {
  failureOf: (operation: 'open' | 'write' | 'lock' | 'unlock', path: string) => string | undefined = () => undefined;
  readonly fs: LogFs = {
    ...nodeLogFs,
    lock: async (directory) => {
      this.#check('lock', directory);
      const unlock = await nodeLogFs.lock(directory);
      return async () => {
        this.#check('unlock', directory);
        await unlock();
      };
    },
    open: async (path, mode) => {
      this.#check('open', path);
      const file = await nodeLogFs.open(path, mode);
      return {
        size: () => file.size(),
        pread: (buffer, offset) => file.pread(buffer, offset),
        datasync: () => file.datasync(),
        close: () => file.close(),
        truncate: (bytes) => file.truncate(bytes),
        writev: async (buffers, offset) => {
          this.#check('write', path);
          await file.writev(buffers, offset);
        },
      };
    },
  };

  breaks(code = 'EIO'): void {
    this.failureOf = () => code;
  }

  works(): void {
    this.failureOf = () => undefined;
  }

  #check(operation: Parameters<FailingDisk['failureOf']>[0], path: string): void {
    const code = this.failureOf(operation, path);
    if (code !== undefined) throw Object.assign(new Error(`${code}: the disk fails`), { code });
  }
}
