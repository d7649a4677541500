import type { Logger } from 'pino';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { StateFile } from '../../core/base/files/index.ts';
import { type Serial, serial } from '../../core/base/structures/index.ts';
import { type Clock, delay, waitAtMost } from '../../core/base/time/index.ts';
import { Switch, type Timing } from '../../core/device/calls/index.ts';
import { HeldLines } from './held-lines.ts';
import type { GpioLine } from './line.ts';

export type Output = (isOn: boolean) => Promise<void>;

/** How long `stop` waits for the leased outputs to go off. The next start retries the rest. */
const STOP_MS = 1_500;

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
  /** The names of the outputs that are on under a lease. A line or a relay stays on when the shim is killed. */
  leases?: StateFile<string[]>;
  log?: Logger;
}

interface Driven {
  state: Switch;
  /** Serializes the calls, so that a pulse is not cut short. */
  queue: Serial;
  /** Whether the last call had a lease. */
  isLeased: boolean;
}

/** GPIO outputs. Each holds its value until it is set again, its lease ends, or the shim exits. */
export class GpioOutputs {
  readonly #options: GpioOutputsOptions;
  readonly #held: HeldLines;
  readonly #driven = new Map<string, Driven>();
  readonly #stopping = new AbortController();
  /** The content of the `leases` file. */
  #leased: string[] = [];
  readonly #saving = serial();

  constructor(options: GpioOutputsOptions) {
    this.#options = options;
    this.#held = options.held ?? new HeldLines(options.clock, options.folder);
    const lines = Object.entries(options.lines).map(
      ([name, line]) => [name, (isOn: boolean) => this.#held.hold(name, line, isOn)] as const,
    );
    for (const [name, output] of [...(options.others ?? []), ...lines])
      this.#driven.set(name, this.#drive(name, output));
  }

  /** Ends the leases of an earlier process, since their remaining time is unknown. The site renews those that it still wants. */
  async start(): Promise<void> {
    this.#leased = ((await this.#options.leases?.load()) ?? []).filter((name) => this.#driven.has(name));
    for (const name of this.#leased) this.#driven.get(name)?.state.switchLater(false, 0);
  }

  /** With `pulseMs`, resolves when the pulse ends. Rejects with DEVICE_ARGUMENTS_INVALID or DEVICE_CALL_FAILED. */
  async set(name: string, value: boolean, { pulseMs, leaseMs }: Timing = {}): Promise<void> {
    const driven = this.#driven.get(name);
    if (driven === undefined) {
      const names = [...this.#driven.keys()].join(', ');
      throw new LatticeError(
        'DEVICE_ARGUMENTS_INVALID',
        `Unknown output "${name}"; configured outputs: ${names || 'none'}.`,
      );
    }
    await driven.queue(async () => {
      driven.isLeased = leaseMs !== undefined;
      await driven.state.set(value, leaseMs);
      if (pulseMs === undefined) return;
      await delay(this.#options.clock, pulseMs, this.#stopping.signal);
      await driven.state.set(!value);
    });
  }

  /** Turns the leased outputs off, since nothing would end their leases. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    const stopped = Array.from(this.#driven, async ([name, { state, queue }]) => {
      await queue.idle();
      await state.stop();
      if (!this.#leased.includes(name)) return;
      await waitAtMost(this.#options.clock, STOP_MS, this.#logged(name, state.command(false)));
    });
    await Promise.all(stopped);
    if (this.#options.held === undefined) await this.#held.releaseAll();
  }

  #drive(name: string, output: Output): Driven {
    const { clock } = this.#options;
    // A `Switch` overlaps a slow command with the next one, which a line does not allow.
    const inOrder = serial();
    const drive = (isOn: boolean): Promise<void> =>
      inOrder(async () => {
        const isLeased = isOn && driven.isLeased;
        if (isLeased) await this.#noteLease(name, true);
        await output(isOn);
        if (!isLeased) await this.#logged(name, this.#noteLease(name, false));
      });
    const after = (delayMs: number, callback: () => unknown): (() => void) => {
      const timer = clock.setTimer(delayMs, () => void this.#logged(name, callback()));
      return () => timer.cancel();
    };
    const driven = { state: new Switch({ clock, drive, after, onChange() {} }), queue: serial(), isLeased: false };
    return driven;
  }

  #noteLease(name: string, isLeased: boolean): Promise<void> {
    return this.#saving(async () => {
      if (this.#leased.includes(name) === isLeased) return;
      const next = isLeased ? [...this.#leased, name] : this.#leased.filter((each) => each !== name);
      await this.#options.leases?.save(next);
      this.#leased = next;
    });
  }

  async #logged(output: string, work: unknown): Promise<void> {
    await Promise.resolve(work).catch((error: unknown) =>
      this.#options.log?.error({ output, err: messageOf(error) }, 'failed to end a lease'),
    );
  }
}
