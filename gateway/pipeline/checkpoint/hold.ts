import { existsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Clock } from '../../../core/base/time/index.ts';
import type { DurableLog } from '../../../core/base/wal/index.ts';

/** A callback of the uplink, which sends buffered records to the hub. Saves its progress, and resolves with the first position it needs. */
type Reader = () => Promise<number>;

/** How long records are kept for the uplink while it has not started yet, or after it has stopped. */
const GRACE_MS = 600_000;
/**
 * Records are kept for the uplink only while the buffer is at most this full. This stays well below 50%, at which the gateway starts to
 * drop the records that an offline store still needs.
 */
const BUFFER_SHARE = 0.25;

/** Keeps records that the local stores already have in the buffer until the uplink has sent them to the hub, as long as there is room. */
export class BufferHold {
  /** The file in which the uplink saves its progress. */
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

  /** Trims the log up to `position`, but keeps the records that the uplink has yet to send to the hub, as long as there is room. */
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
