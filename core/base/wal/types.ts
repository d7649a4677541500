import type { FormatCheck } from '../files/index.ts';

/**
 * An append-only log of records with consecutive positions, stored in segment files with group commit. Do not acknowledge
 * anything that depends on a record before `append` resolves.
 */
export interface DurableLog {
  /** The oldest retained position; equals nextPosition when empty. */
  readonly firstPosition: number;
  readonly nextPosition: number;
  /** Every record below this position is synced. */
  readonly durablePosition: number;
  readonly bytes: number;
  /** Losses found at opening or while reading. */
  readonly gaps: readonly LogGap[];
  /**
   * Whether acknowledged records may have been lost from the end before opening, so that new positions may repeat old ones: the
   * tail was truncated, the machine stopped while the log was open, or the log is shorter than its end mark or a cursor.
   *
   * This is normal after SIGKILL or a power cut, since a torn write looks like a loss. React cheaply, with a new epoch rather
   * than an alarm. Definite losses are also in `gaps`, and their positions are not reused.
   */
  readonly isTailCut: boolean;

  /**
   * Resolves with the record's position once it is synced. The bytes are not copied, so do not modify them until then. On
   * LOG_RECORD_TOO_LARGE, LOG_FULL, DISK_FULL, DISK_FAILED or LOG_CLOSED, the record is not in the log.
   */
  append(record: Uint8Array): Promise<number>;

  /** Like `append` without a promise, for hot paths. Waiters of one group are called in order, in one turn. */
  appendFor(waiter: AppendWaiter, record: Uint8Array): void;

  /** Appends all records of the runs atomically; they must fit in a segment. Resolves with the first position. */
  appendRuns(runs: readonly RecordRun[]): Promise<number>;

  /**
   * Reads synced records, up to bytesMax of payload but at least one if available. Dropped or damaged records are skipped, so
   * check the returned positions.
   */
  read(fromPosition: number, bytesMax: number): Promise<LogRecord[]>;

  /** Resolves when durablePosition is above the position, or when the signal aborts. */
  waitBeyond(position: number, signal?: AbortSignal): Promise<void>;

  /**
   * Opens the named cursor. A new one starts at the oldest record, or with `next` at the end. Records that a cursor has not read
   * are not trimmed.
   */
  cursor(name: string, newAt?: 'oldest' | 'next'): Promise<LogCursor>;

  /** Includes cursors that exist only on disk. */
  cursorNames(): string[];

  /** Deletes a cursor, so that it no longer prevents trimming. */
  removeCursor(name: string): Promise<void>;

  /** The end of the position's segment; trimming up to there frees it. The active segment is never freed. */
  segmentEnd(position: number): number;

  /** Drops whole segments that lie below the position and below every cursor. */
  trim(belowPosition: number): Promise<void>;

  /** Syncs pending records and closes. Idempotent. */
  close(): Promise<void>;
}

/** Records in one buffer: record `i` spans `offsets[i]` to `offsets[i + 1]`. */
export interface RecordRun {
  bytes: Buffer;
  offsets: Uint32Array;
}

/** Exactly one method is called per record. Neither may throw. */
export interface AppendWaiter {
  durable(position: number): void;
  /** See `append` for the errors. May be called before `appendFor` returns. */
  refused(error: unknown): void;
}

export interface LogRecord {
  position: number;
  payload: Uint8Array;
}

/** An inclusive range of lost positions. */
export interface LogGap {
  fromPosition: number;
  toPosition: number;
  cause: 'damaged' | 'dropped-at-bound';
}

export interface LogCursor {
  readonly name: string;
  /** The next position to read. */
  readonly position: number;
  /**
   * Only moves forward. Saved within `saveMs` (by default under a second), before a trim and at close, so after a crash a reader may
   * see records again but never skips any.
   */
  advance(toPosition: number, saveMs?: number): void;
  /** Makes the current position durable. */
  flush(): Promise<void>;
}

export interface LogOptions {
  /** Used by this log only; created if missing. */
  directory: string;
  /** The position of a new log's first record. Default 0. */
  startPosition?: number;
  /** The size of a segment file. Default 16 MiB. */
  segmentBytes?: number;
  /** The limit for all segments together. Default 1 GiB. */
  bytesMax?: number;
  /**
   * At bytesMax, segments that every cursor has read are deleted first. Then `reject` (the default) fails appends with LOG_FULL
   * until cursors advance or, without cursors, the log is trimmed; `drop-oldest` deletes the oldest segment and records a gap.
   */
  atBound?: 'reject' | 'drop-oldest';
  /** Writes each segment twice, and repairs either file from the other at opening. `bytesMax` counts one of them. Default false. */
  isMirrored?: boolean;
  /** Corrects a record with one flipped bit at opening, from its CRC. Default false. */
  correctsBits?: boolean;
  /** Called for each segment that was repaired from its mirror or corrected. */
  onRepaired?: (path: string) => void;
  /** The largest record. Default 1 MiB. */
  recordBytesMax?: number;
  /** Applied to every intact record before recovery writes anything; an unknown one makes openLog reject with FORMAT_UNSUPPORTED. */
  checkRecord?: FormatCheck;
  /** How long a group waits for more records before it is synced. Default 0. */
  groupDelayMs?: number;
  /** Enables GroupCommitDelay, for callers that await each record before appending the next. Default false. */
  adaptiveGroupDelay?: boolean;
  /** A group of this size stops waiting. Default 1 MiB. */
  groupDelayBytesMax?: number;
  /** Appends beyond this many unsynced bytes are counted; beyond four times as many they are rejected with LOG_FULL. Default 32 MiB. */
  pendingBytesMax?: number;
  /** Called after each group commit, for metrics. */
  onGroup?: (group: { records: number; bytes: number; tookMs: number }) => void;
}
