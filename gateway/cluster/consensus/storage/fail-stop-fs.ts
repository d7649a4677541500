import type { EncryptionKey } from '../../../../core/base/files/index.ts';
import type { LogFile, LogFs } from '../../../../core/base/wal/index.ts';

/** Locks whose release failed, by file system and directory. */
const HELD = new WeakMap<LogFs, Map<string, () => Promise<void>>>();

/**
 * Blocks all writes once a read has failed. The log treats unreadable blocks at its end as damage and truncates them, but peers
 * rely on that data and a later read may succeed.
 */
export class FailStopFs implements LogFs {
  readonly #fs: LogFs;
  failure: unknown;
  /** The underlying file system, which stays writable after a read error, so that an unreadable file can be restored from its mirror. */
  readonly forRepair: LogFs;
  readonly openUnsynced?: (path: string) => Promise<LogFile>;

  constructor(fs: LogFs) {
    this.#fs = fs;
    this.forRepair = fs;
    if (fs.openUnsynced !== undefined) this.openUnsynced = fs.openUnsynced.bind(fs);
  }

  makeDirectory = (path: string): Promise<void> => this.#fs.makeDirectory(path);
  readDirectory = (path: string): Promise<string[]> => this.#fs.readDirectory(path);
  keyFor = (directory: string): EncryptionKey | undefined => this.#fs.keyFor?.(directory);
  machineBoot = (): Promise<string> => this.#fs.machineBoot();
  syncDirectory = (path: string): Promise<void> => this.#fs.syncDirectory(path);
  rename = (from: string, to: string): Promise<void> => this.#change(() => this.#fs.rename(from, to));
  unlink = (path: string): Promise<void> => this.#change(() => this.#fs.unlink(path));

  /** Releasing a lock may fail on a failed disk. The release is then retried when the directory is next locked. */
  async lock(directory: string): Promise<() => Promise<void>> {
    const held = HELD.getOrInsertComputed(this.#fs, () => new Map<string, () => Promise<void>>());
    await held.get(directory)?.();
    held.delete(directory);
    const unlock = await this.#fs.lock(directory);
    return async () => {
      held.set(directory, unlock);
      await unlock();
      held.delete(directory);
    };
  }

  async open(path: string, mode: 'create' | 'existing'): Promise<LogFile> {
    const file = await this.#fs.open(path, mode);
    return {
      size: () => file.size(),
      datasync: () => file.datasync(),
      close: () => file.close(),
      writev: (buffers, offset) => this.#change(() => file.writev(buffers, offset)),
      truncate: (bytes) => this.#change(() => file.truncate(bytes)),
      pread: async (buffer, offset) => {
        try {
          return await file.pread(buffer, offset);
        } catch (error) {
          this.failure ??= error;
          throw error;
        }
      },
    };
  }

  async #change(change: () => Promise<void>): Promise<void> {
    if (this.failure !== undefined) throw this.failure;
    await change();
  }
}
