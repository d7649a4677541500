import { join } from 'node:path';
import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { checkFileFormat, makePrivateDirectory } from '../../../../core/base/files/index.ts';
import { checkLogFormat, type LogDeps, openLog, type SegmentedLog } from '../../../../core/base/wal/index.ts';
import { decodeDelta, encodeDelta, unknownDeltaFormat } from '../codec/index.ts';
import { type Delta, type ReplicaId, State, type StateOptions, type VersionVector } from '../core/index.ts';
import { SYNC_BYTES_MAX } from '../wire.ts';
import { readCheckpoint, unknownCheckpointFormat, writeCheckpoint } from './checkpoint.ts';

const MIB = 1024 * 1024;
/** A log record must fit the largest sync message: a peer's delta is one record, and so is the whole state after a repair. */
const RECORD_BYTES_MAX = SYNC_BYTES_MAX;
const LOG_BYTES_MAX = 4 * RECORD_BYTES_MAX;
const SEGMENT_BYTES = 8 * MIB;
/** A checkpoint replaces the log once the log exceeds both this and the last checkpoint's size. */
const CHECKPOINT_BYTES_MIN = 4 * MIB;
const READ_BYTES = 8 * MIB;

export interface StateStoreOptions extends Omit<StateOptions, 'replica'> {
  directory: string;
  newReplica: () => ReplicaId;
  /** Yields to the event loop. */
  turn: () => Promise<void>;
  log: Logger;
  /** Awaited before damaged files are replaced. */
  onDamage?: (() => Promise<void>) | undefined;
}

/** A gateway's CRDT state on disk: a checkpoint plus a log of later deltas. */
export class StateStore {
  readonly state: State;
  readonly #options: StateStoreOptions;
  readonly #log: SegmentedLog;
  /** The position after the last record known to be in the log. */
  #nextPosition: number;
  #checkpointBytes: number;
  /** Bytes logged since the last checkpoint began; after startup, the log's size. */
  #bytesSince: number;
  #checkpointing: Promise<void> | undefined;

  private constructor(
    options: StateStoreOptions,
    log: SegmentedLog,
    { state, checkpointBytes }: { state: State; checkpointBytes: number },
  ) {
    this.#options = options;
    this.#log = log;
    this.#nextPosition = log.durablePosition;
    this.#bytesSince = log.bytes;
    this.state = state;
    this.#checkpointBytes = checkpointBytes;
  }

  /**
   * Loads the state. Damage is reported and later repaired from peers. The gateway then continues as a new replica, since it may
   * have lost its own writes.
   */
  static async open(options: StateStoreOptions, deps: LogDeps): Promise<StateStore> {
    await makePrivateDirectory(options.directory);
    const log = await openLog(
      {
        directory: join(options.directory, 'log'),
        atBound: 'reject',
        recordBytesMax: RECORD_BYTES_MAX,
        bytesMax: LOG_BYTES_MAX,
        segmentBytes: SEGMENT_BYTES,
      },
      deps,
    );
    try {
      return await StateStore.#load(options, log);
    } catch (error) {
      await log.close();
      throw error;
    }
  }

  static async #load(options: StateStoreOptions, log: SegmentedLog): Promise<StateStore> {
    let isDamaged = false;
    const onDamage = (error: unknown): undefined => {
      if (!(error instanceof LatticeError)) throw error;
      isDamaged = true;
      options.log.error({ code: 'STATE_DAMAGED', reason: error.message }, error.remedy);
    };
    const checkpoint = await readCheckpoint(join(options.directory, CHECKPOINT)).catch(onDamage);
    const state = new State({ ...options, replica: checkpoint?.replica ?? options.newReplica() });
    if (checkpoint !== undefined) state.restore(checkpoint);
    const position = checkpoint?.logPosition ?? log.firstPosition;
    // Replay even if the checkpoint is missing: a log that was never trimmed still has every change.
    await replay(state, log, position).catch(onDamage);
    if (isDamaged) await options.onDamage?.();
    if (isDamaged) state.rename(options.newReplica(), state.counterOf(state.replica));
    const store = new StateStore(options, log, { state, checkpointBytes: checkpoint?.bytes ?? 0 });
    // Checkpoint a new replica, since only a checkpoint stores its id. Also checkpoint if the log is over half full: a full log
    // could not accept the flush that a later checkpoint needs.
    if (isDamaged || checkpoint === undefined || log.bytes > LOG_BYTES_MAX / 2)
      await store.checkpoint(state.vector(), async () => {});
    return store;
  }

  /** Resolves once the delta is durable. Rejects with DISK_FULL, DISK_FAILED or LOG_FULL. */
  async append(delta: Delta): Promise<void> {
    const bytes = encodeDelta(delta);
    this.#nextPosition = (await this.#log.append(bytes)) + 1;
    this.#bytesSince += bytes.length;
  }

  get isLogLong(): boolean {
    return this.#bytesSince > Math.max(CHECKPOINT_BYTES_MIN, this.#checkpointBytes);
  }

  get isCheckpointing(): boolean {
    return this.#checkpointing !== undefined;
  }

  /**
   * Writes a checkpoint at `vector`, the log's current version, and trims the log before it. `flushed` must wait until concurrent
   * writes are logged, since the entries they overwrote are missing from the checkpoint. Concurrent calls share one run.
   */
  checkpoint(vector: VersionVector, flushed: () => Promise<void>): Promise<void> {
    this.#checkpointing ??= this.#write(vector, flushed).finally(() => {
      this.#checkpointing = undefined;
    });
    return this.#checkpointing;
  }

  async #write(vector: VersionVector, flushed: () => Promise<void>): Promise<void> {
    const { directory, turn } = this.#options;
    const header = { replica: this.state.replica, vector, logPosition: this.#nextPosition };
    const path = join(directory, CHECKPOINT);
    this.#bytesSince = 0;
    this.#checkpointBytes = await writeCheckpoint(path, this.state, header, { turn, beforeEnd: flushed });
    await this.#log.trim(header.logPosition);
  }

  get sizes(): { logBytes: number; checkpointBytes: number } {
    return { logBytes: this.#log.bytes, checkpointBytes: this.#checkpointBytes };
  }

  async close(): Promise<void> {
    await this.#checkpointing?.catch((error: unknown) => {
      this.#options.log.warn({ code: codeOf(error), reason: messageOf(error) }, 'CRDT checkpoint failed');
    });
    await this.#log.close();
  }
}

const CHECKPOINT = 'checkpoint';

/**
 * Checks that this version can read the CRDT files, or rejects with FORMAT_UNSUPPORTED. Call it before StateStore.open, which
 * replaces files that it cannot read.
 */
export async function checkStateFormat(directory: string): Promise<void> {
  await checkFileFormat(join(directory, CHECKPOINT), unknownCheckpointFormat);
  await checkLogFormat(join(directory, 'log'), unknownDeltaFormat);
}

async function replay(state: State, log: SegmentedLog, fromPosition: number): Promise<void> {
  if (log.durablePosition < fromPosition) {
    const where = `at ${log.durablePosition}, before record ${fromPosition} that the checkpoint requires`;
    throw new LatticeError('STATE_DAMAGED', `The log ends ${where}.`);
  }
  const lost = log.gaps.find(({ toPosition }) => toPosition >= fromPosition);
  let position = fromPosition;
  while (position < log.durablePosition) {
    const records = await log.read(position, READ_BYTES);
    if (records.length === 0) break;
    for (const { position: at, payload } of records) {
      const delta = decodeDelta(Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength));
      if (at !== position || !state.replay(delta))
        throw new LatticeError('STATE_DAMAGED', `Record ${position} of the log is lost.`);
      position = at + 1;
    }
  }
  if (lost !== undefined)
    throw new LatticeError('STATE_DAMAGED', `Records ${lost.fromPosition} to ${lost.toPosition} of the log are lost.`);
}
