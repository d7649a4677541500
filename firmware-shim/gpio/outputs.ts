import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { LatticeError, messageOf } from '../../core/errors/index.ts';
import { getOrCreate, type Serial, serial } from '../../core/structures/index.ts';
import { type Clock, delay } from '../../core/time/index.ts';
import type { GpioLine } from './line.ts';
import { setArguments, type ToolsVersion, toolsVersion } from './tools.ts';

export type Output = (isOn: boolean) => Promise<void>;

export interface GpioOutputsOptions {
  /** Keyed by output name. */
  lines: Readonly<Record<string, GpioLine>>;
  /** Outputs that are not GPIO lines, by name. */
  others?: ReadonlyMap<string, Output> | undefined;
  clock: Clock;
  /** The libgpiod tools' folder, with a trailing slash. Default: search PATH. */
  folder?: string;
}

/** libgpiod 1 does not confirm success but fails at once, so no error within this time means success. */
const SET_WITHIN_MS = 150;

/** GPIO outputs. Each holds its value until it is set again or the shim exits. */
export class GpioOutputs {
  readonly #options: GpioOutputsOptions;
  readonly #holders = new Map<string, ChildProcess>();
  /** Serializes the operations on each output. */
  readonly #working = new Map<string, Serial>();
  readonly #stopping = new AbortController();
  #version: Promise<ToolsVersion> | undefined;

  constructor(options: GpioOutputsOptions) {
    this.#options = options;
  }

  /** With `pulseMs`, resolves when the pulse ends. Rejects with DEVICE_ARGUMENTS_INVALID or DEVICE_CALL_FAILED. */
  async set(name: string, value: boolean, pulseMs: number | undefined): Promise<void> {
    const { lines, others, clock } = this.#options;
    const line = Object.hasOwn(lines, name) ? lines[name] : undefined;
    const output = line === undefined ? others?.get(name) : (isOn: boolean) => this.#hold(name, line, isOn);
    if (output === undefined) {
      const names = [...Object.keys(lines), ...(others?.keys() ?? [])].join(', ');
      throw new LatticeError(
        'DEVICE_ARGUMENTS_INVALID',
        `Unknown output "${name}"; configured outputs: ${names || 'none'}.`,
      );
    }
    const queue = getOrCreate(this.#working, name, serial);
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
    await Promise.all([...this.#holders.keys()].map((name) => this.#release(name)));
  }

  async #hold(name: string, line: GpioLine, value: boolean): Promise<void> {
    const { folder = '', clock } = this.#options;
    this.#version ??= toolsVersion(folder);
    this.#version.catch(() => {
      this.#version = undefined;
    });
    const version = await this.#version;
    // Stops the previous gpioset first, since the kernel gives a GPIO line to one process at a time.
    await this.#release(name);
    const holder = spawn(`${folder}gpioset`, setArguments(version, line, value), { stdio: ['pipe', 'pipe', 'pipe'] });
    let complaint = '';
    holder.stderr.on('data', (text) => {
      complaint += text;
    });
    const failed = once(holder, 'close').then(
      () => complaint.trim() || 'gpioset exited',
      (error: unknown) => messageOf(error),
    );
    const timeout = new AbortController();
    const set =
      version === 1 ? delay(clock, SET_WITHIN_MS, timeout.signal) : once(holder.stdout, 'data').then(() => {});
    const reason = await Promise.race([failed, set]);
    timeout.abort();
    if (reason !== undefined) throw new LatticeError('DEVICE_CALL_FAILED', `${reason.replace(/\.$/, '')}.`);
    this.#holders.set(name, holder);
  }

  async #release(name: string): Promise<void> {
    const holder = this.#holders.get(name);
    this.#holders.delete(name);
    if (holder === undefined || holder.exitCode !== null || holder.signalCode !== null) return;
    const ended = once(holder, 'exit');
    holder.kill('SIGTERM');
    await ended;
  }
}
