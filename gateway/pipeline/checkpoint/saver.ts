import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { inSlices, serial } from '../../../core/base/structures/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { RecordBuffer } from '../buffer/index.ts';
import { type GatewayProgress, saveProgress } from './file.ts';
import type { BufferHold } from './hold.ts';
import { Reserve } from './reserve.ts';

/** The largest fraction of time spent on checkpoints. Each one lists every device that numbers its readings. */
const COST_SHARE_MAX = 0.02;

/** Saves checkpoints one at a time, and trims the buffer records that a checkpoint covers. */
export class ProgressSaver {
  readonly #path: string;
  readonly #reserve: Reserve;
  readonly #buffer: RecordBuffer;
  readonly #hold: BufferHold | undefined;
  readonly #current: () => GatewayProgress;
  readonly #devices: (() => Iterable<string>) | undefined;
  readonly #log: Logger;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The earliest time for the next periodic save. */
  #nextMs = Number.NEGATIVE_INFINITY;
  readonly #saving = serial();
  /** A fingerprint of the last saved checkpoint, used to skip a save when nothing has changed. */
  #saved: string | undefined;
  #isCheckpointAhead: boolean;

  constructor(options: {
    path: string;
    buffer: RecordBuffer;
    hold?: BufferHold;
    current: () => GatewayProgress;
    /** The dedup index's devices as JSON, if `current` omits them. */
    devices?: () => Iterable<string>;
    log: Logger;
    clock: Pick<Clock, 'monotonicMs'>;
    /** True if the saved checkpoint covers buffer positions that were lost. The caller must then save before the first append. */
    isCheckpointAhead?: boolean;
  }) {
    this.#isCheckpointAhead = options.isCheckpointAhead ?? false;
    this.#clock = options.clock;
    this.#path = options.path;
    this.#reserve = new Reserve(`${options.path}.reserve`);
    this.#buffer = options.buffer;
    this.#hold = options.hold;
    this.#current = options.current;
    this.#devices = options.devices;
    this.#log = options.log;
  }

  /** The periodic save, throttled by COST_SHARE_MAX. After a crash, unsaved progress is replayed from the log. */
  saveThrottled(): Promise<void> {
    return this.#clock.monotonicMs() < this.#nextMs ? this.#saving.idle() : this.save();
  }

  /** Forces the next save, after a change that affects only the dedup index. */
  invalidate(): void {
    this.#saved = undefined;
  }

  /** Saves, if anything has changed. A failure is logged, and the next call tries again. */
  save(): Promise<void> {
    return this.#saving(() => this.#saveNow());
  }

  async #saveNow(): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    const progress = this.#current();
    const { takenPosition, replication, written, delivery } = progress;
    // Includes `written` (the stored and rejected counts) in the fingerprint, since replaying dead letters changes nothing else.
    const state = JSON.stringify([takenPosition, replication, written, delivery]);
    const floors = Object.values(replication.targets).map(({ floor }) => floor);
    const donePosition = Math.min(takenPosition, replication.settled.floor, ...floors);
    try {
      // Even with nothing new to save, trims records that are kept only for the hub, since a full disk may be what has stopped progress.
      if (state === this.#saved) return await this.#hold?.makeRoom(donePosition);
      // Do not await between taking `progress` and starting this loop: new readings could change the device list, and the two must match.
      const devices: string[] = [];
      for await (const slice of inSlices(this.#devices?.() ?? [])) devices.push(slice.join());
      // Saves the checkpoint even if this sync fails, since only a checkpoint frees space. Recovery refetches the missing
      // records.
      await this.#buffer.sync();
      const bytes = await this.#reserve.use(() => saveProgress(this.#path, progress, devices));
      this.#saved = state;
      this.#isCheckpointAhead = false;
      this.#buffer.refusal = undefined;
      const endMs = this.#clock.monotonicMs();
      this.#nextMs = endMs + (endMs - startMs) / COST_SHARE_MAX;
      await (this.#hold ?? this.#buffer.log).trim(donePosition);
      await this.#reserve.keep(bytes);
    } catch (error) {
      // Blocks appends while the old checkpoint is ahead of the buffer: after another crash it would skip the new records.
      if (this.#isCheckpointAhead) this.#buffer.refusal = error;
      this.#log.error({ code: codeOf(error), reason: messageOf(error) }, 'failed to save the checkpoint');
    }
  }
}
