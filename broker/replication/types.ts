import type { DurableLog } from '../../core/base/wal/index.ts';
import type { Runs } from '../../core/protocol/index.ts';
import type { BrokerState } from '../persistence/state/index.ts';

/** A prefix of another broker's journal, with a checkpoint. It has the origin's positions, feed epoch and offsets. */
export interface Copy {
  readonly origin: string;
  readonly incarnation: string;
  /** The position after the last record. */
  readonly end: number;
  /**
   * The broker starts that wrote these records. They distinguish copies from before and after a restore, which can share an incarnation.
   */
  readonly runs: Runs | undefined;
  /**
   * `unreachable`: silent for 3 s, while this broker is not the one that is cut off. `ended`: the origin was removed, or came back
   * without these records (wiped or restored), so the copy will never change. A restart or a power cut does not end a copy.
   */
  readonly state: 'live' | 'unreachable' | 'ended';
  /** Set only while the origin promises to acknowledge nothing that none of these brokers has. */
  readonly holders: readonly string[] | undefined;
  /**
   * Whether no reachable broker has a longer copy of this journal, ignoring copies whose records have diverged from this one. The lowest
   * broker id wins a tie.
   */
  readonly isLongest: boolean;
  /** Whether the origin has shown, since it was last unreachable, that it has lost none of these records. */
  readonly isConfirmed: boolean;
  /** Replays the copy. Callers share the result, and must not write to the log. Rejects with DATA_DAMAGED. */
  open(): Promise<{ state: BrokerState; log: DurableLog }>;
  /**
   * Call on an ended copy, which is deleted once every user is done. Unless `isShared` is false, the user is then also done with
   * the copies on other brokers that are prefixes of this one.
   */
  done(user: string, isShared?: boolean): void;
}

export interface HeldCopies {
  list(): Copy[];
  /**
   * Registers a user, before the broker starts. `onChange` is called when a copy is first listed, also after a restart, and
   * when its `state` or `isLongest` changes.
   */
  use(user: string, onChange: (copy: Copy) => void): void;
}

export interface CopyLabel {
  origin: string;
  incarnation: string;
  runs?: Runs | undefined;
  isEnded: boolean;
  holders?: string[] | undefined;
}

/** One copy on disk. */
export interface CopyFiles {
  label: CopyLabel;
  readonly log: DurableLog;
  hasCheckpoint: boolean;
  saveLabel(): Promise<void>;
  /** Replaces the checkpoint atomically, unless `chunks` throws. */
  saveCheckpoint(chunks: AsyncIterable<Uint8Array>): Promise<void>;
  replay(): Promise<BrokerState>;
  delete(): Promise<void>;
}

export interface CopyDisk {
  /** The complete copies that were on disk at startup. */
  readonly found: readonly CopyFiles[];
  /** Creates an empty copy whose first record will be at `from`. */
  create(label: CopyLabel, from: number): Promise<CopyFiles>;
}
