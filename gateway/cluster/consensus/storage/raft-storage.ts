import { join } from 'node:path';
import { LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { serial } from '../../../../core/base/structures/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import { type LogFs, nodeLogFs, openLog, type SegmentedLog } from '../../../../core/base/wal/index.ts';
import type { Entry, HardState, NodeId, Snapshot } from '../raft/index.ts';
import type { PersistBatch, Recovered } from '../replica/index.ts';
import { FailStopFs } from './fail-stop-fs.ts';
import { finishForgetting, isRolledBack, LOG_FOLDER, readFormerId } from './forget.ts';
import { damaged, decodeRecord, encodeRecord, type LogRecord } from './records.ts';
import { Replay } from './replay.ts';
import { loadSnapshot, writeSnapshotFiles } from './snapshot-file.ts';

const MIB = 1024 * 1024;
const SEGMENT_BYTES = 4 * MIB;
const LOG_BYTES_MAX = 512 * MIB;
const RECORD_BYTES_MAX = 64 * MIB;
/** Entry bytes per record; larger batches are split. */
const RECORD_ENTRY_BYTES = MIB;
const READ_BYTES = 4 * MIB;
const NOTHING: HardState = { term: 0, vote: 0, commit: 0 };

/** A Raft member's durable state: the newest snapshot and the log after it. */
export interface RaftStorage {
  readonly recovered: Recovered;
  /** The storage is empty: this member is new or has lost its disk. */
  readonly isNew: boolean;
  /** The id under which this member was last removed, if any. */
  readonly formerId: NodeId | undefined;
  /**
   * Resolves once the batch is durable. Call it for one batch at a time. After a rejection (DISK_FULL, LOG_FULL, DISK_FAILED),
   * retry with the same object before any later batch.
   */
  persist(batch: PersistBatch): Promise<void>;
  /** Writes a snapshot and compacts the log before it. May run concurrently with `persist`. */
  checkpoint(snapshot: Snapshot): Promise<void>;
  close(): Promise<void>;
}

export interface RaftStorageDeps {
  clock: Clock;
  fs?: LogFs;
  /** Called for each damaged file that was restored from its mirror. */
  onRepaired?: (path: string) => void;
}

export function openRaftLog(directory: string, { onRepaired, ...deps }: RaftStorageDeps): Promise<SegmentedLog> {
  const limits = { segmentBytes: SEGMENT_BYTES, bytesMax: LOG_BYTES_MAX, recordBytesMax: RECORD_BYTES_MAX };
  const mirror = { isMirrored: true, ...(onRepaired && { onRepaired }) };
  return openLog({ directory: join(directory, LOG_FOLDER), ...limits, ...mirror }, deps);
}

/**
 * Rejects with RAFT_STORAGE_DAMAGED if data that peers may rely on is missing. A write torn by a crash is not damage, since it
 * was never acknowledged.
 */
export async function openRaftStorage(directory: string, deps: RaftStorageDeps): Promise<RaftStorage> {
  const { fs: disk = nodeLogFs, onRepaired } = deps;
  const fs = new FailStopFs(disk);
  await fs.makeDirectory(directory);
  await finishForgetting(directory, fs);
  if (await isRolledBack(directory, fs))
    throw new LatticeError('RAFT_STORAGE_DAMAGED', 'Its data folder was rolled back to an earlier copy.', {
      facts: { values: { isRolledBack: true } },
    });
  const log = await openRaftLog(directory, { ...deps, fs });
  try {
    if (fs.failure !== undefined) throw fs.failure;
    // Refuse a log that cannot be synced, or we would acknowledge entries that a power cut could still lose.
    if (!log.isDurable) throw new LatticeError('DISK_FAILED', 'The Raft log cannot be written to disk.');
    const [gap] = log.gaps;
    if (gap !== undefined) throw damaged(`records ${gap.fromPosition} to ${gap.toPosition} are lost`);
    // Sync the directory: a killed process may have renamed a snapshot without doing so, and the log is about to build on it.
    await fs.syncDirectory(directory);
    const snapshot = await loadSnapshot(disk, directory, onRepaired).catch((error: unknown) => {
      throw error instanceof LatticeError ? error : unreadable(error);
    });
    const replay = new Replay(snapshot);
    const ends: RecordEnd[] = [];
    for (let position = log.firstPosition; position < log.durablePosition;) {
      for (const read of await log.read(position, READ_BYTES)) {
        const record = decodeRecord(read.payload);
        replay.add(record);
        ends.push({ position: read.position, lastIndex: record.entries.at(-1)?.index ?? 0 });
        position = read.position + 1;
      }
      if (log.gaps.length > 0) throw damaged('a record cannot be read');
    }
    const recovered = replay.result();
    if (snapshot !== undefined && ends.length === 0) throw damaged('a snapshot exists without log records');
    const isNew = snapshot === undefined && recovered.hardState.term === 0 && recovered.entries.length === 0;
    const found = { recovered, isNew, formerId: await readFormerId(directory, fs) };
    return new DiskStorage({ fs, directory, log, ends, pendingReset: replay.pendingReset }, found);
  } catch (error) {
    await log.close();
    throw fs.failure === undefined ? error : unreadable(fs.failure);
  }
}

/** Reports a read error as DISK_FAILED instead of as damage, because it may be transient. */
function unreadable(cause: unknown): LatticeError {
  const detail = `The Raft state cannot be read: ${messageOf(cause)}.`;
  return new LatticeError('DISK_FAILED', detail, { cause });
}

interface RecordEnd {
  position: number;
  lastIndex: number;
}

class DiskStorage implements RaftStorage {
  readonly recovered: Recovered;
  readonly isNew: boolean;
  readonly formerId: NodeId | undefined;
  readonly #fs: LogFs;
  readonly #directory: string;
  readonly #log: SegmentedLog;
  readonly #ends: RecordEnd[];
  /**
   * The newest term, vote and commit index submitted. Checkpoint records repeat it: the last record wins, so an older vote would
   * undo a concurrent batch's vote.
   */
  #hardState: HardState;
  /** The highest commit index whose entries are all stored. */
  #commit: number;
  #snapshotIndex: number;
  #pendingReset: number | undefined;
  /** How many records of the latest batch are already written. A retry skips them, since rewriting them would truncate later entries. */
  #begun: { batch: PersistBatch | undefined; records: number } = { batch: undefined, records: 0 };
  readonly #snapshotWrites = serial();
  readonly #appends = serial();

  constructor(
    disk: { fs: LogFs; directory: string; log: SegmentedLog; ends: RecordEnd[]; pendingReset: number | undefined },
    found: Pick<RaftStorage, 'recovered' | 'isNew' | 'formerId'>,
  ) {
    this.#fs = disk.fs;
    this.#directory = disk.directory;
    this.#log = disk.log;
    this.#ends = disk.ends;
    this.#pendingReset = disk.pendingReset;
    this.recovered = found.recovered;
    this.isNew = found.isNew;
    this.formerId = found.formerId;
    this.#hardState = found.recovered.hardState;
    this.#commit = this.#hardState.commit;
    this.#snapshotIndex = found.recovered.snapshot?.metadata.index ?? 0;
  }

  async persist(batch: PersistBatch): Promise<void> {
    const { hardState, entries, snapshot } = batch;
    if (this.#begun.batch !== batch) this.#begun = { batch, records: 0 };
    const after = hardState ?? this.#hardState;
    this.#hardState = after;
    if (snapshot !== undefined) {
      // Write a record first, so that a snapshot without a log always means that the log and its votes were lost.
      if (this.#ends.length === 0) await this.#append({ hardState: NOTHING, resetTo: undefined, entries: [] });
      await this.#writeSnapshot(snapshot);
    }
    for (const [nth, { run, finalTo }] of inRuns(entries).entries()) {
      if (nth < this.#begun.records) continue;
      // Every record carries the new term, since an entry must not be stored without it. It also carries the commit index as far
      // as its entries reach, since a membership change must not be stored without the previous one marked committed.
      const commit = Math.max(this.#commit, Math.min(after.commit, finalTo));
      const resetTo = nth === 0 ? snapshot?.metadata.index : undefined;
      await this.#append({ hardState: { ...after, commit }, resetTo, entries: run });
      this.#begun.records = nth + 1;
    }
    this.#commit = after.commit;
    if (snapshot !== undefined) await this.#trim(snapshot.metadata.index);
  }

  async checkpoint(snapshot: Snapshot): Promise<void> {
    await this.#writeSnapshot(snapshot);
    // Trim first, or a full log would never have room for the next record. Skip this until a record says that a received snapshot
    // has replaced the log, since until then the old records show which entries are obsolete.
    if (this.#pendingReset === undefined) await this.#trim(snapshot.metadata.index);
    // Append the term and vote again, so that trimming the older records does not lose them.
    const hardState = { ...this.#hardState, commit: snapshot.metadata.index };
    await this.#append({ hardState, resetTo: undefined, entries: [] });
    await this.#trim(snapshot.metadata.index);
  }

  async close(): Promise<void> {
    await this.#snapshotWrites.idle();
    await this.#log.close();
  }

  /** Writes snapshots one at a time, and never replaces a newer one. */
  #writeSnapshot(snapshot: Snapshot): Promise<void> {
    return this.#snapshotWrites(async () => {
      if (snapshot.metadata.index <= this.#snapshotIndex) return;
      await writeSnapshotFiles(this.#fs, this.#directory, snapshot);
      this.#snapshotIndex = snapshot.metadata.index;
    });
  }

  /** Appends one record at a time. Of two records in one write, a power cut may keep only the second, which looks like damage. */
  #append(record: LogRecord): Promise<void> {
    return this.#appends(async () => {
      const resetTo = record.resetTo ?? this.#pendingReset;
      const position = await this.#log.append(encodeRecord({ ...record, resetTo }));
      this.#pendingReset = undefined;
      this.#ends.push({ position, lastIndex: record.entries.at(-1)?.index ?? 0 });
    });
  }

  /** Drops the leading log records that contain no entry above `index`, but always keeps the last record. */
  async #trim(index: number): Promise<void> {
    const needed = this.#ends.findIndex(({ lastIndex }) => lastIndex > index);
    const count = needed === -1 ? this.#ends.length - 1 : needed;
    if (count <= 0) return;
    this.#ends.splice(0, count);
    await this.#log.trim(this.#ends[0]!.position);
  }
}

/** Splits entries into at least one size-limited run. `finalTo` is the index up to which no later run overwrites entries. */
function inRuns(entries: readonly Entry[]): { run: Entry[]; finalTo: number }[] {
  const runs: Entry[][] = [[]];
  let bytes = 0;
  for (const entry of entries) {
    if (bytes > 0 && bytes + entry.data.length > RECORD_ENTRY_BYTES) {
      runs.push([]);
      bytes = 0;
    }
    runs.at(-1)!.push(entry);
    bytes += entry.data.length;
  }
  let finalTo = Number.POSITIVE_INFINITY;
  return runs
    .toReversed()
    .map((run) => {
      const one = { run, finalTo };
      for (const { index } of run) finalTo = Math.min(finalTo, index - 1);
      return one;
    })
    .toReversed();
}
