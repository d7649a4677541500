import { join } from 'node:path';
import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../../core/errors/index.ts';
import { checkFileFormat, makePrivateDirectory } from '../../../../core/files/index.ts';
import { checkLogFormat, type LogDeps, openLog, type SegmentedLog } from '../../../../core/wal/index.ts';
import { decodeDelta, encodeDelta, unknownDeltaFormat } from '../codec/index.ts';
import { type Delta, type ReplicaId, State, type StateOptions, type VersionVector } from '../core/index.ts';
import { SYNC_BYTES_MAX } from '../wire.ts';
import { readCheckpoint, unknownCheckpointFormat, writeCheckpoint } from './checkpoint.ts';

const MIB = 1024 * 1024;
/** A difference from another gateway is one record, and so is all that stands after a repair. */
const RECORD_BYTES_MAX = SYNC_BYTES_MAX;
const LOG_BYTES_MAX = 4 * RECORD_BYTES_MAX;
const SEGMENT_BYTES = 8 * MIB;
/** The log is replaced by a checkpoint once it is as large as this, and as large as the last checkpoint. */
const CHECKPOINT_BYTES_MIN = 4 * MIB;
const READ_BYTES = 8 * MIB;

export interface StateStoreOptions extends Omit<StateOptions, 'replica'> {
  directory: string;
  /** A name for a new replica. */
  newReplica: () => ReplicaId;
  /** Lets others have their turn. */
  turn: () => Promise<void>;
  log: Logger;
  /** Awaited before damaged files are replaced. */
  onDamage?: (() => Promise<void>) | undefined;
}

/** The state of a gateway on its disk: a checkpoint, and what has changed since as deltas in a log. */
export class StateStore {
  readonly state: State;
  readonly #options: StateStoreOptions;
  readonly #log: SegmentedLog;
  /** Behind the last record that is in the log for sure. */
  #nextPosition: number;
  #checkpointBytes: number;
  /** In the log since the last checkpoint was begun; after a start what is left of it. */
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
   * Reads what is there. Whatever of it is damaged is told, and comes again from the other gateways: then this one goes on as a new replica,
   * since it may have forgotten what it wrote.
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
    // Without its checkpoint, a log that was never trimmed still has every change.
    await replay(state, log, position).catch(onDamage);
    if (isDamaged) await options.onDamage?.();
    if (isDamaged) state.rename(options.newReplica(), state.counterOf(state.replica));
    const store = new StateStore(options, log, { state, checkpointBytes: checkpoint?.bytes ?? 0 });
    // The name of the replica is in the checkpoint alone; and a log that is full would take nothing that one could follow on.
    if (isDamaged || checkpoint === undefined || log.bytes > LOG_BYTES_MAX / 2)
      await store.checkpoint(state.vector(), async () => {});
    return store;
  }

  /** Resolves when it is on the disk. Rejects with DISK_FULL, DISK_FAILED or LOG_FULL. */
  async append(delta: Delta): Promise<void> {
    const bytes = encodeDelta(delta);
    this.#nextPosition = (await this.#log.append(bytes)) + 1;
    this.#bytesSince += bytes.length;
  }

  /** Whether so much has changed since the last checkpoint that another should replace the log. */
  get isLogLong(): boolean {
    return this.#bytesSince > Math.max(CHECKPOINT_BYTES_MIN, this.#checkpointBytes);
  }

  get isCheckpointing(): boolean {
    return this.#checkpointing !== undefined;
  }

  /**
   * Writes a checkpoint of what the log holds by now, which is all that `vector` knows, and drops the log before it. `flushed` waits until all
   * that was written meanwhile is in the log: what was overwritten is nowhere else. One at a time.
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

/** Call before StateStore.open, which replaces what it cannot read. Rejects with FORMAT_UNSUPPORTED. */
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
