import { existsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Clock } from '../../../core/time/index.ts';
import type { DurableLog } from '../../../core/wal/index.ts';

/** Saves a reader's progress, and resolves with the first position that it still wants. */
type Reader = () => Promise<number>;

/** How long records are kept for a reader that has not started yet, or has stopped. */
const GRACE_MS = 600_000;
/** Records are held for the hub only up to this share of the buffer. At 50%, it would start to drop records for an offline store. */
const BUFFER_SHARE = 0.25;

/** Keeps stored records in the buffer for the hub, but only while the site has no need of the room. */
export class BufferHold {
  /** The file with the reader's progress. */
  readonly path: string;
  readonly #log: DurableLog;
  readonly #limits: { bytesMax: number; freeBytesMin: number };
  readonly #clock: Clock;
  #reader: Reader | undefined;
  #graceEndMs = Number.NEGATIVE_INFINITY;

  constructor(path: string, log: DurableLog, limits: { bytesMax: number; freeBytesMin: number }, clock: Clock) {
    this.path = path;
    this.#log = log;
    this.#limits = limits;
    this.#clock = clock;
    if (existsSync(path)) this.setReader(undefined);
  }

  get isActive(): boolean {
    return this.#reader !== undefined || this.#clock.monotonicMs() < this.#graceEndMs;
  }

  get hasRoom(): boolean {
    return this.isActive && this.#log.bytes <= BUFFER_SHARE * this.#limits.bytesMax;
  }

  setReader(reader: Reader | undefined): void {
    this.#reader = reader;
    this.#graceEndMs = this.#clock.monotonicMs() + GRACE_MS;
  }

  /** Trims the log up to `position`, except for what the reader wants and there is room for. */
  async trim(position: number): Promise<void> {
    const log = this.#log;
    if (!this.isActive) return log.trim(position);
    await log.trim(Math.min(position, (await this.#reader?.().catch(() => 0)) ?? 0));
    await this.makeRoom(position);
  }

  /** Trims segments below `position` while the buffer or the disk is short of room. */
  async makeRoom(position: number): Promise<void> {
    const log = this.#log;
    if (this.#graceEndMs === Number.NEGATIVE_INFINITY) return;
    for (let end = log.segmentEnd(log.firstPosition); end <= position; end = log.segmentEnd(end)) {
      const { bavail, bsize } = await statfs(dirname(this.path));
      if (this.hasRoom && bavail * bsize > 2 * this.#limits.freeBytesMin + log.bytes) return;
      await log.trim(end);
      if (log.segmentEnd(end) <= end) return;
    }
  }
}
