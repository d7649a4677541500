import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import type { GpioLine } from './line.ts';
import { locate, setArguments, type ToolsVersion, toolsVersion } from './tools.ts';

/** libgpiod 1 does not confirm success but fails at once, so no error within this time means success. */
const SET_WITHIN_MS = 150;

const isRunning = ({ exitCode, signalCode }: ChildProcess): boolean => exitCode === null && signalCode === null;

/** The gpioset processes that hold the outputs' values. Calls for one output must not overlap. */
export class HeldLines {
  readonly #clock: Clock;
  readonly #folder: string;
  readonly #holders = new Map<string, { line: GpioLine; value: boolean; holder: ChildProcess }>();
  #version: Promise<ToolsVersion> | undefined;

  constructor(clock: Clock, folder = '') {
    this.#clock = clock;
    this.#folder = folder;
  }

  /** Rejects with DEVICE_CALL_FAILED. */
  async hold(name: string, line: GpioLine, value: boolean): Promise<void> {
    // The site repeats its command, and a released line may drop out until the next gpioset has it.
    const held = this.#holders.get(name);
    if (held?.value === value && isDeepStrictEqual(held.line, line) && isRunning(held.holder)) return;
    const [folder, clock] = [this.#folder, this.#clock];
    this.#version ??= toolsVersion(folder);
    this.#version.catch(() => {
      this.#version = undefined;
    });
    const version = await this.#version;
    const args = setArguments(version, await locate(folder, line), value);
    // Stops the previous gpioset first, since the kernel gives a GPIO line to one process at a time.
    await this.#release(name);
    const holder = spawn(`${folder}gpioset`, args, { stdio: ['pipe', 'pipe', 'pipe'] });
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
    this.#holders.set(name, { line, value, holder });
  }

  /** Turns off and releases the outputs that `lines` lacks or wires differently. A Pi would keep a released line on. */
  async keepOnly(lines: Readonly<Record<string, GpioLine>>): Promise<void> {
    for (const [name, { line }] of [...this.#holders]) {
      if (isDeepStrictEqual(line, lines[name])) continue;
      await this.hold(name, line, false);
      await this.#release(name);
    }
  }

  async releaseAll(): Promise<void> {
    await Promise.all([...this.#holders.keys()].map((name) => this.#release(name)));
  }

  async #release(name: string): Promise<void> {
    const holder = this.#holders.get(name)?.holder;
    this.#holders.delete(name);
    if (holder === undefined || !isRunning(holder)) return;
    const ended = once(holder, 'exit');
    holder.kill('SIGTERM');
    await ended;
  }
}
