import { join } from 'node:path';
import { repeat, type Timer } from '../../core/base/time/index.ts';
import type { GatewayConfig } from '../config.ts';
import type { RecordBuffer } from '../pipeline/buffer/index.ts';
import { BufferHold, type GatewayProgress, PROGRESS_FILE, ProgressSaver } from '../pipeline/checkpoint/index.ts';
import type { Intake } from '../pipeline/ingest/index.ts';
import type { Replicator } from '../pipeline/replication/index.ts';
import { PACES } from './paces.ts';
import type { ReadingsOptions } from './readings-options.ts';

const PROGRESS_CHECK_MS = 1_000;
/** With fewer new records than this, a checkpoint is saved only at this interval, since a restart replays them quickly anyway. */
const QUIET = { records: 5_000, intervalMs: 60_000 };

export const progressFileOf = ({ dataDir }: GatewayConfig): string => join(dataDir, PROGRESS_FILE);

interface Parts {
  buffer: RecordBuffer;
  intake: Intake;
  replicator: Replicator;
  heldPosition: () => number;
  /** Called just before the progress is read. */
  beforeSave: () => void;
  hasFault: () => boolean;
}

/** Decides when to save the pipeline's progress, from which a restart resumes. */
export class Checkpoints {
  readonly hold: BufferHold;
  readonly #options: ReadingsOptions;
  readonly #parts: Parts;
  readonly #saver: ProgressSaver;
  #timer: Timer | undefined;
  #last = { atMs: 0, version: 0, position: Number.NEGATIVE_INFINITY };

  constructor(options: ReadingsOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    const { config, buffer, deps } = options;
    this.hold = new BufferHold(join(config.dataDir, 'uplink-progress.json'), buffer, config.buffer, deps.clock);
    this.#saver = new ProgressSaver({
      ...options.deps,
      path: progressFileOf(options.config),
      buffer: parts.buffer,
      hold: this.hold,
      current: () => this.#currentProgress(),
      devices: () => options.recovered.dedupIndex.serializeDevices(),
      isCheckpointAhead: options.recovered.isCheckpointAhead,
    });
  }

  start(): void {
    this.#timer = repeat(this.#options.deps.clock, PROGRESS_CHECK_MS, () => this.#saveIfDue());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Skips the write if the pipeline has not advanced, unless `isForced`. */
  save({ isForced = false } = {}): Promise<void> {
    if (isForced) this.#saver.invalidate();
    return this.#saver.save();
  }

  async #saveIfDue(): Promise<void> {
    const { config, deps, buffer, recovered } = this.#options;
    const { promptMs, checkpointMs } = PACES[config.buffer.wear];
    const freesSegment =
      buffer.segmentEnd(buffer.firstPosition) < Math.min(buffer.durablePosition, this.#parts.replicator.position);
    const isPrompt = (freesSegment && !this.hold.hasRoom) || recovered.delivery.version !== this.#last.version;
    const ageMs = deps.clock.monotonicMs() - this.#last.atMs;
    const { intake, replicator, hasFault } = this.#parts;
    const isQuiet = !hasFault() && replicator.isStoreUp && intake.takenPosition - this.#last.position < QUIET.records;
    const intervalMs = isQuiet ? QUIET.intervalMs : checkpointMs;
    if (ageMs >= (isPrompt ? promptMs : intervalMs)) await this.#saver.saveThrottled();
  }

  #currentProgress(): GatewayProgress {
    const { intake, replicator, heldPosition, beforeSave } = this.#parts;
    const { dedupIndex, tally, touched, delivery } = this.#options.recovered;
    beforeSave();
    this.#last = {
      atMs: this.#options.deps.clock.monotonicMs(),
      version: delivery.version,
      position: intake.takenPosition,
    };
    return {
      version: 3,
      takenPosition: intake.takenPosition,
      replication: replicator.progress(),
      ledger: dedupIndex.snapshot({ hasDevices: false }),
      written: { ...tally.written },
      unnumbered: { ...tally.unnumbered },
      touched: touched.snapshot(),
      delivery: delivery.snapshot(heldPosition()),
    };
  }
}
