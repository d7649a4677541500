import { LatticeError } from '../../core/errors/index.ts';
import { type Serial, serial } from '../../core/structures/index.ts';
import { type Clock, delay } from '../../core/time/index.ts';
import { HeldLines } from './held-lines.ts';
import type { GpioLine } from './line.ts';

export type Output = (isOn: boolean) => Promise<void>;

export interface GpioOutputsOptions {
  /** Keyed by output name. */
  lines: Readonly<Record<string, GpioLine>>;
  /** Outputs that are not GPIO lines, by name. */
  others?: ReadonlyMap<string, Output> | undefined;
  clock: Clock;
  /** The libgpiod tools' folder, with a trailing slash. Default: search PATH. */
  folder?: string;
  /** Keeps the values after `stop`, for the next instance. */
  held?: HeldLines | undefined;
}

/** GPIO outputs. Each holds its value until it is set again or the shim exits. */
export class GpioOutputs {
  readonly #options: GpioOutputsOptions;
  readonly #held: HeldLines;
  /** Serializes the operations on each output. */
  readonly #working = new Map<string, Serial>();
  readonly #stopping = new AbortController();

  constructor(options: GpioOutputsOptions) {
    this.#options = options;
    this.#held = options.held ?? new HeldLines(options.clock, options.folder);
  }

  /** With `pulseMs`, resolves when the pulse ends. Rejects with DEVICE_ARGUMENTS_INVALID or DEVICE_CALL_FAILED. */
  async set(name: string, value: boolean, pulseMs: number | undefined): Promise<void> {
    const { lines, others, clock } = this.#options;
    const line = Object.hasOwn(lines, name) ? lines[name] : undefined;
    const output = line === undefined ? others?.get(name) : (isOn: boolean) => this.#held.hold(name, line, isOn);
    if (output === undefined) {
      const names = [...Object.keys(lines), ...(others?.keys() ?? [])].join(', ');
      throw new LatticeError(
        'DEVICE_ARGUMENTS_INVALID',
        `Unknown output "${name}"; configured outputs: ${names || 'none'}.`,
      );
    }
    const queue = this.#working.getOrInsertComputed(name, serial);
    await queue(async () => {
      await output(value);
      if (pulseMs === undefined) return;
      await delay(clock, pulseMs, this.#stopping.signal);
      await output(!value);
    });
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(Array.from(this.#working.values(), (queue) => queue.idle()));
    if (this.#options.held === undefined) await this.#held.releaseAll();
  }
}
