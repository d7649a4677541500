import { randomBytes } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { errnoOf } from '../../../core/base/errors/index.ts';

const BYTES_MIN = 16 * 1024;

/**
 * Reserves disk space for replacing a file, with a ballast file of twice its size. Without it a full disk would deadlock the
 * buffer, which must save a checkpoint before it can trim.
 */
export class Reserve {
  readonly #path: string;
  #bytes = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /** Runs `write`; on a full disk, frees the reserve and retries once. */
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

  /** Creates or grows the ballast file for a file of `bytes`, ignoring failures. Call it after each write. */
  async keep(bytes: number): Promise<void> {
    if (this.#bytes >= bytes) return;
    const reserved = Math.max(BYTES_MIN, 2 * bytes);
    try {
      // Writes random bytes, since some file systems allocate no space for zeros.
      await writeFile(this.#path, randomBytes(reserved));
      this.#bytes = reserved;
    } catch {
      await rm(this.#path, { force: true }).catch(() => {});
    }
  }
}
