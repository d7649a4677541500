import type { FormatCheck } from '../files/index.ts';

/**
 * A durable log: records in order, each with a sequence number (its position), kept in segment files.
 *
 * Append is cheap and groups: records that arrive within one group are written with one writev and one fdatasync.
 * Nothing that depends on a record may be acknowledged before `append` has resolved.
 */
export interface DurableLog {
  /** Position of the oldest record still there. Equal to nextPosition when empty. */
  readonly firstPosition: number;
  /** Position that the next record will get. */
  readonly nextPosition: number;
  /** Every record below this position is synced. */
  readonly durablePosition: number;
  /** Bytes on disk, all segments. */
  readonly bytes: number;
  /** What was lost to damage, found at opening or by reading. */
  readonly gaps: readonly LogGap[];
  /**
   * Whether the end of the log may have been lost before it was opened, so that positions from nextPosition (at opening)
   * on may have been given before, to records that were acknowledged: bytes at the end were cut off, or the machine
   * stopped while the log was open, or less is left than was known to be there.
   *
   * This is ordinary after SIGKILL or a power cut: a write that was torn looks the same as records that were lost, and
   * mostly nothing was. So what follows from it must cost little: a new name for what comes from here on, no alarm.
   * What is certainly lost is in `gaps` as well, and its positions are not given again. False after a clean close that
   * left everything in its place.
   */
  readonly isTailCut: boolean;

  /**
   * Appends one record. Resolves with its position once it is synced.
   * Rejects with LOG_RECORD_TOO_LARGE, LOG_FULL, DISK_FULL, DISK_FAILED or LOG_CLOSED; then the record is not in the log.
   * The bytes are not copied before they are written: leave them as they are until the promise settles.
   */
  append(record: Uint8Array): Promise<number>;

  /**
   * The same without a promise, for who appends very many records. Records that one has appended in one turn, and that were written together, are
   * told of in one turn, in order.
   */
  appendFor(waiter: AppendWaiter, record: Uint8Array): void;

  /** As `append` for all records of the runs, or none; they must fit into a segment. Resolves with the position of the first. */
  appendRuns(runs: readonly RecordRun[]): Promise<number>;

  /**
   * Reads records from a position on, synced ones only, at most bytesMax of payload but at least one record if there is one.
   * A position that was dropped or damaged is skipped to the next record that is there: look at the positions returned.
   */
  read(fromPosition: number, bytesMax: number): Promise<LogRecord[]>;

  /** Resolves when durablePosition is above the position, or when the signal aborts. */
  waitBeyond(position: number, signal?: AbortSignal): Promise<void>;

  /**
   * Opens the named cursor. One that is new stands before the oldest record, or with `next` behind the newest. A record that
   * a cursor has yet to read is not trimmed.
   */
  cursor(name: string, newAt?: 'oldest' | 'next'): Promise<LogCursor>;

  /** The cursors that the log has, whether anybody has opened them since it was opened or not. */
  cursorNames(): string[];

  /** Forgets a cursor and its file, so that it holds nothing back any more. */
  removeCursor(name: string): Promise<void>;

  /**
   * Where the segment of the position ends: trimmed up to there, its bytes are free. The newest record's segment is still
   * written to, and is never free.
   */
  segmentEnd(position: number): number;

  /** Drops whole segments that lie below the position and below every cursor. */
  trim(belowPosition: number): Promise<void>;

  /** Syncs what is pending and closes. Safe twice. */
  close(): Promise<void>;
}

/** Records in one piece of memory: record `i` reaches from `offsets[i]` to `offsets[i + 1]`. */
export interface RecordRun {
  bytes: Buffer;
  offsets: Uint32Array;
}

/** Told once what became of a record. Neither may throw. */
export interface AppendWaiter {
  /** It is synced, at this position. */
  durable(position: number): void;
  /** It is not in the log; see `append` for the errors. May be called before `appendFor` returns. */
  refused(error: unknown): void;
}

export interface LogRecord {
  position: number;
  payload: Uint8Array;
}

/** Positions that are lost, fromPosition and toPosition included. */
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
   * Moves the cursor on; never back. Durable in time (within a second, and at close), not at once: after a crash a reader
   * may see again what it has seen, and never misses what it has not.
   */
  advance(toPosition: number): void;
  /** Makes the present position durable now. */
  flush(): Promise<void>;
}

export interface LogOptions {
  /** Folder of this log alone; created if missing. */
  directory: string;
  /** Bytes at which a segment is closed and the next begun. Default 16 MiB. */
  segmentBytes?: number;
  /** Bound of all segments. Default 1 GiB. */
  bytesMax?: number;
  /**
   * At the bound, segments that every cursor has read go first. Then: `reject` refuses appends (LOG_FULL) until cursors
   * move on, or, when the log has no cursors, until it is trimmed; `drop-oldest` drops the oldest segment even
   * if a cursor has yet to read it, and records a gap. Default `reject`.
   */
  atBound?: 'reject' | 'drop-oldest';
  /** Writes each segment twice, and repairs either file from the other at opening. `bytesMax` counts one of them. Default false. */
  isMirrored?: boolean;
  /** Corrects a record with one flipped bit at opening, from its CRC. Default false. */
  correctsBits?: boolean;
  /** Told of each segment that was repaired from its mirror, or corrected. */
  onRepaired?: (path: string) => void;
  /** The largest record. Default 1 MiB. */
  recordBytesMax?: number;
  /** Applied to every intact record before recovery writes anything; an unknown one makes openLog reject with FORMAT_UNSUPPORTED. */
  checkRecord?: FormatCheck;
  /** How long a group may wait for company before it is synced. Default 0: as soon as the last sync has ended. */
  groupDelayMs?: number;
  /**
   * Whether a group may wait a moment for those who have just been answered to come back, on a disk whose syncs take several times as long: for callers that
   * write one record after the other. Default false.
   */
  adaptiveGroupDelay?: boolean;
  /** A group that has so many bytes does not wait any longer. Default 1 MiB. */
  groupDelayBytesMax?: number;
  /**
   * Bytes of records that may wait for a sync. The back-pressure is the caller waiting for its appends: beyond the bound
   * they are still taken, and counted; beyond four times the bound they are refused (LOG_FULL), and counted.
   * Default 32 MiB.
   */
  pendingBytesMax?: number;
  /** Told of each group: how many records and bytes, how long the write and sync took. For metrics. */
  onGroup?: (group: { records: number; bytes: number; tookMs: number }) => void;
}
