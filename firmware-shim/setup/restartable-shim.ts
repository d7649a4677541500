import type { Clock } from '../../core/base/time/index.ts';
import type { ShimConfig } from '../config.ts';
import { HeldLines } from '../gpio/index.ts';
import type { OpenPart } from '../part.ts';
import type { Shim } from '../shim.ts';

export type StartShim = (config: ShimConfig, parts: OpenPart[], heldLines: HeldLines) => Promise<Shim>;

/** Restarts the shim within this process, since the launcher counts every exit against the release. GPIO outputs stay as they are. */
export class RestartableShim implements Shim {
  sensors: string[] = [];
  counts: Shim['counts'] = () => ({ recorded: 0, acknowledged: 0, dropped: 0 });
  readonly #start: StartShim;
  readonly #heldLines: HeldLines;
  #shim: Shim | undefined;

  constructor(start: StartShim, clock: Clock) {
    this.#start = start;
    this.#heldLines = new HeldLines(clock);
  }

  /** False after a failed start, which leaves files locked until the process exits. */
  get isRunning(): boolean {
    return this.#shim !== undefined;
  }

  /** Replaces the running shim, if any. Rejects as `startShim` does. */
  async start(config: ShimConfig, part: OpenPart): Promise<void> {
    const old = this.#shim;
    this.#shim = undefined;
    await old?.stop(config);
    await this.#heldLines.keepOnly(config.gpio.outputs);
    this.#shim = await this.#start(config, [part], this.#heldLines);
    this.sensors = this.#shim.sensors;
    this.counts = this.#shim.counts;
  }

  /** False during a restart, so that the watchdog ends one that hangs. */
  isWell(): boolean {
    return this.#shim?.isWell() ?? false;
  }

  async stop(): Promise<void> {
    await this.#shim?.stop();
    await this.#heldLines.releaseAll();
  }
}
