import { randomBytes } from 'node:crypto';
import { appendFile, stat, truncate } from 'node:fs/promises';
import { FREE_BYTES_MIN, freeBytesOf, keepBytesFor } from '../../core/base/files/index.ts';
import { serial } from '../../core/base/structures/serial.ts';

const MIB = 1024 * 1024;
/** The free disk space that one operation, such as a deletion, needs for its log records and small files. */
const WORKING_BYTES = 2 * MIB;
/** Limits for the part of the reserved disk space that lets a deletion append to the write-ahead log and flush in-memory points. */
const BASE_BYTES = { min: 8 * MIB, max: 32 * MIB };
/** With this much free space, a store that is almost empty needs no reserve. */
const AMPLE_BYTES = 2048 * MIB;

/**
 * A ballast file that sets disk space aside, because deleting data takes space before it frees any. It shrinks only by as much as a write
 * needs, since whatever filled the disk would also consume any surplus. No method rejects; on a failed disk, the writes that follow report
 * the error.
 */
export class Reserve {
  readonly #directory: string;
  readonly #path: string;
  readonly #inTurn = serial();
  /** The bytes released from the reserve and not yet refilled. */
  #lentBytes = 0;

  constructor(directory: string) {
    this.#directory = directory;
    this.#path = `${directory}/space.reserve`;
  }

  freeBytes(): Promise<number> {
    return freeBytesOf(this.#directory).catch(() => Number.MAX_SAFE_INTEGER);
  }

  async isDiskLow(): Promise<boolean> {
    return (await this.freeBytes()) < keepBytesFor();
  }

  /** Shrinks the reserve until the disk has room to write `bytes` and to log the change. */
  release(bytes = 0): Promise<void> {
    return this.#inTurn(async () => {
      const missing = Math.ceil(bytes) + WORKING_BYTES - (await this.freeBytes());
      if (missing <= 0) return;
      const size = await this.size();
      await truncate(this.#path, Math.max(0, size - missing));
      this.#lentBytes += Math.min(size, missing);
    }).catch(() => {});
  }

  /**
   * Resizes the reserve file, aiming for enough space to rewrite the store's largest file. Growing it never takes the free disk space from
   * above FREE_BYTES_MIN to below, where ingestion would pause.
   */
  refill(storeBytes: number, fileBytesMax: number): Promise<void> {
    return this.#inTurn(async () => {
      const { min, max } = BASE_BYTES;
      const [size, free] = await Promise.all([this.size(), this.freeBytes()]);
      const wanted = Math.min(max, storeBytes + (free < AMPLE_BYTES ? min : 0)) + fileBytesMax;
      this.#lentBytes = Math.max(0, Math.min(this.#lentBytes, wanted - size));
      // Shrink the reserve only once it exceeds `wanted` by a margin, so that it is not resized each time that the log is trimmed.
      if (size > wanted + (free < keepBytesFor() ? min : max)) return truncate(this.#path, wanted);
      // Even a nearly full disk needs some reserve, or the next deletion would have no room. On such a disk, grow the reserve only up to
      // `min`, or by the bytes released earlier if that is more.
      const spare = free - (free < FREE_BYTES_MIN ? 2 * WORKING_BYTES : FREE_BYTES_MIN + 2 * min);
      const allowed = Math.max(free - keepBytesFor() - min, Math.min(spare, Math.max(min - size, this.#lentBytes)));
      for (let left = Math.min(wanted - size, allowed, Math.max(max, this.#lentBytes)); left >= MIB; left -= MIB) {
        // Write random bytes, since some file systems allocate no space for zeros. Sync 1 MiB at a time, since one large fsync would delay
        // the fsyncs of the write-ahead logs.
        await appendFile(this.#path, randomBytes(MIB), { mode: 0o600, flush: true });
        this.#lentBytes = Math.max(0, this.#lentBytes - MIB);
      }
    }).catch(() => {});
  }

  async size(): Promise<number> {
    return (await stat(this.#path).catch(() => undefined))?.size ?? 0;
  }
}
