import { randomBytes } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { errnoOf } from '../../../core/errors/index.ts';

const BYTES_MIN = 16 * 1024;

/**
 * Room on the disk that is kept for a file that is replaced as a whole: another file, twice as large, that goes when the disk is full. Without it a
 * buffer could not let go of what is stored once somebody has filled the disk, since it has to be saved first that it is.
 */
export class Reserve {
  readonly #path: string;
  #bytes = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /** Does it, on a full disk once more in the room that was kept. */
  async use<T>(write: () => Promise<T>): Promise<T> {
    try {
      return await write();
    } catch (error) {
      const errno = errnoOf(error);
      if (errno !== 'ENOSPC' && errno !== 'EDQUOT') throw error;
      await rm(this.#path, { force: true });
      this.#bytes = 0;
      return write();
    }
  }

  /** Keeps room for so many bytes, if there is any; to be called after each write. */
  async keep(bytes: number): Promise<void> {
    if (this.#bytes >= bytes) return;
    const reserved = Math.max(BYTES_MIN, 2 * bytes);
    try {
      // Random, since some file systems keep no room for zeros.
      await writeFile(this.#path, randomBytes(reserved));
      this.#bytes = reserved;
    } catch {
      await rm(this.#path, { force: true }).catch(() => {});
    }
  }
}
