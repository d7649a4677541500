import type { Random } from '../../../core/base/random/index.ts';
import { ActiveFaults } from './active-faults.ts';
import type { DiskContents, Kept } from './types.ts';

/** Fsync latency: at least minMs, meanMs on average, plus transfer time. */
export interface DiskSpeed {
  minMs: number;
  meanMs: number;
  bytesPerMs: number;
}

export const SSD: DiskSpeed = { minMs: 0.2, meanMs: 1, bytesPerMs: 200_000 };

const SYNC_MS_MAX = 2_000;

type Request<Stored> = { ticket: number; bytes: number } & (
  | { kind: 'append'; value: Stored }
  | { kind: 'checkpoint'; value: Stored; firstRecord: number }
  | { kind: 'truncate'; endRecord: number }
);

export type DiskOutcome = { upTo: number; failed?: 'ENOSPC' | 'EIO' };

/**
 * One process's disk: a log of records and one checkpoint. Requests made during an fsync share the next one. The owner calls
 * finish() after the duration that begin() returned.
 */
export class SimDisk<Stored> {
  /** Faults: a factor on fsync time, ENOSPC, and EIO. */
  readonly slowness = new ActiveFaults();
  readonly fullness = new ActiveFaults();
  readonly errors = new ActiveFaults();
  readonly #random: Random;
  readonly #speed: DiskSpeed;
  #checkpoint: Kept<Stored> | undefined;
  #firstRecord = 0;
  #records: Kept<Stored>[] = [];
  #tickets = 0;
  #waiting: Request<Stored>[] = [];
  #syncing: Request<Stored>[] = [];
  /** Whether the last fsync failed with EIO. */
  #hasFailed = false;

  constructor(random: Random, speed: DiskSpeed) {
    this.#random = random;
    this.#speed = speed;
  }

  /** A copy of the current contents. */
  get contents(): DiskContents<Stored> {
    return { checkpoint: this.#checkpoint, firstRecord: this.#firstRecord, records: [...this.#records] };
  }

  append(value: Stored, bytes: number): number {
    this.#tickets += 1;
    this.#waiting.push({ kind: 'append', ticket: this.#tickets, value, bytes });
    return this.#tickets;
  }

  saveCheckpoint(value: Stored, bytes: number, firstRecord: number): number {
    this.#tickets += 1;
    this.#waiting.push({ kind: 'checkpoint', ticket: this.#tickets, value, bytes, firstRecord });
    return this.#tickets;
  }

  truncate(endRecord: number): number {
    this.#tickets += 1;
    this.#waiting.push({ kind: 'truncate', ticket: this.#tickets, endRecord, bytes: 0 });
    return this.#tickets;
  }

  /** Starts an fsync of the waiting requests and returns its duration in ms. Returns undefined if one is running or nothing waits. */
  begin(): number | undefined {
    if (this.#syncing.length > 0 || this.#waiting.length === 0) return undefined;
    this.#syncing = this.#waiting;
    this.#waiting = [];
    const { minMs, meanMs, bytesPerMs } = this.#speed;
    let bytes = 0;
    for (const request of this.#syncing) bytes += request.bytes;
    const ms = minMs - Math.log(1 - this.#random.next()) * (meanMs - minMs) + bytes / bytesPerMs;
    return Math.min(SYNC_MS_MAX, ms * Math.max(1, this.slowness.current));
  }

  finish(): DiskOutcome {
    const done = this.#syncing;
    this.#syncing = [];
    const failed = this.#refusalOf(done);
    this.#hasFailed = failed === 'EIO';
    // After an EIO, fail the waiting requests too, even if a paused process learns of the error late.
    if (this.#hasFailed) done.push(...this.#waiting.splice(0));
    const upTo = done.at(-1)!.ticket;
    if (failed !== undefined) return { upTo, failed };
    for (const request of done) this.#carryOut(request);
    return { upTo };
  }

  /**
   * Simulates a process crash: submitted writes still reach the disk, and writes queued in the process are lost. After an EIO,
   * nothing further was submitted.
   */
  kill(): void {
    if (!this.#hasFailed && this.#refusalOf(this.#syncing) === undefined)
      for (const request of this.#syncing) this.#carryOut(request);
    this.#forget();
  }

  /** A random prefix of the unsynced requests survives, and the next record may be torn. Checkpoints are atomic. */
  cutPower(): void {
    const unsynced = [...this.#syncing, ...this.#waiting];
    const kept = this.#random.below(unsynced.length + 1);
    for (const request of unsynced.slice(0, kept)) this.#carryOut(request);
    const next = unsynced[kept];
    if (next?.kind === 'append' && this.#random.next() < 0.5)
      this.#records.push({ value: next.value, isIntact: false });
    this.#forget();
  }

  /** Restores an earlier image of the disk. */
  restore({ checkpoint, firstRecord, records }: DiskContents<Stored>): void {
    this.#checkpoint = checkpoint;
    this.#firstRecord = firstRecord;
    this.#records = [...records];
    this.#forget();
  }

  /** Corrupts synced data, or returns false if there is none. Spares the newest record, where damage would look like a torn write. */
  corrupt(what: 'record' | 'checkpoint'): boolean {
    if (what === 'checkpoint') {
      if (this.#checkpoint === undefined) return false;
      this.#checkpoint = { value: this.#checkpoint.value, isIntact: false };
      return true;
    }
    if (this.#records.length < 2) return false;
    const index = this.#random.below(this.#records.length - 1);
    this.#records[index] = { value: this.#records[index]!.value, isIntact: false };
    return true;
  }

  /** The error with which these requests fail, if any. Truncation needs no space, so it succeeds on a full disk. */
  #refusalOf(requests: readonly Request<Stored>[]): DiskOutcome['failed'] {
    if (this.errors.current > 0) return 'EIO';
    const needsRoom = requests.some(({ kind }) => kind !== 'truncate');
    return this.fullness.current > 0 && needsRoom ? 'ENOSPC' : undefined;
  }

  #carryOut(request: Request<Stored>): void {
    switch (request.kind) {
      case 'append':
        this.#records.push({ value: request.value, isIntact: true });
        break;
      case 'checkpoint': {
        this.#checkpoint = { value: request.value, isIntact: true };
        const dropped = Math.min(Math.max(0, request.firstRecord - this.#firstRecord), this.#records.length);
        this.#records = this.#records.slice(dropped);
        this.#firstRecord += dropped;
        break;
      }
      case 'truncate':
        this.#records.length = Math.min(this.#records.length, Math.max(0, request.endRecord - this.#firstRecord));
        break;
    }
  }

  #forget(): void {
    this.#waiting = [];
    this.#syncing = [];
    this.#hasFailed = false;
  }
}
