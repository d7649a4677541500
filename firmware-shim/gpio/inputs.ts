import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay, type Timer } from '../../core/base/time/index.ts';
import { LineSplitter, TOO_LONG } from '../socket/line-splitter.ts';
import type { GpioInputLine } from './line.ts';
import { getArguments, locate, monitorArguments, toolsVersion, valueOfEdge } from './tools.ts';

export interface GpioInputsOptions {
  /** Keyed by metric name. */
  lines: Readonly<Record<string, GpioInputLine>>;
  clock: Clock;
  /** Called when inputs change; calls never overlap. */
  onChange: () => Promise<void>;
  /** Called once when an input becomes unreadable. */
  onFault: (name: string, error: unknown) => void;
  /** The libgpiod tools' folder, with a trailing slash. Default: search PATH. */
  folder?: string;
}

const RETRY_MS = 5_000;
const EDGE_LENGTH_MAX = 64;

/**
 * Watches GPIO inputs. A line whose chip disappears is unavailable until it returns. An edge in the few ms between the initial
 * read and the start of the watch is missed until the next edge.
 */
export class GpioInputs {
  readonly #options: GpioInputsOptions;
  readonly #values: Record<string, boolean | null> = {};
  readonly #settling = new Map<string, Timer>();
  readonly #monitors = new Set<ChildProcess>();
  readonly #stopping = new AbortController();
  readonly #faulty = new Map<string, string>();
  #watching: Promise<unknown> = Promise.resolve();
  #notifying: Promise<void> | undefined;
  #isDue = false;

  constructor(options: GpioInputsOptions) {
    this.#options = options;
  }

  /** Null for an unreadable line. */
  get values(): Readonly<Record<string, boolean | null>> {
    return this.#values;
  }

  /** Why each unreadable line cannot be read, by name. */
  get faults(): ReadonlyMap<string, string> {
    return this.#faulty;
  }

  start(): void {
    this.#watching = Promise.all(Object.entries(this.#options.lines).map(([name, line]) => this.#watch(name, line)));
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    for (const timer of this.#settling.values()) timer.cancel();
    for (const monitor of this.#monitors) monitor.kill();
    await this.#watching;
    await this.#notifying;
  }

  async #watch(name: string, line: GpioInputLine): Promise<void> {
    const { clock, onFault } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      const error = await this.#follow(name, line).catch((reason: unknown) => reason);
      if (signal.aborted) return;
      if (!this.#faulty.has(name)) onFault(name, error);
      this.#faulty.set(name, messageOf(error).trim().split('\n').at(-1)!);
      this.#set(name, null);
      await delay(clock, RETRY_MS, signal);
    }
  }

  /** Watches until the line disappears. Rejects with DEVICE_CALL_FAILED or the tool's error. */
  async #follow(name: string, line: GpioInputLine): Promise<unknown> {
    const { folder = '', clock } = this.#options;
    const version = await toolsVersion(folder);
    const located = await locate(folder, line);
    const { stdout } = await promisify(execFile)(`${folder}gpioget`, getArguments(version, located));
    this.#set(name, stdout.trim() === '1');
    this.#faulty.delete(name);
    const monitor = spawn(`${folder}gpiomon`, monitorArguments(version, located), {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#monitors.add(monitor);
    if (this.#stopping.signal.aborted) monitor.kill();
    let complaint = '';
    monitor.stderr.on('data', (text) => {
      complaint += text;
    });
    const lines = new LineSplitter(EDGE_LENGTH_MAX);
    monitor.stdout.on('data', (chunk: Uint8Array) => {
      const edge = lines.push(chunk).at(-1);
      if (edge === undefined || edge === TOO_LONG) return;
      // Debounce: only the settled level counts.
      this.#settling.get(name)?.cancel();
      this.#settling.set(
        name,
        clock.setTimer(line.debounceMs, () => this.#set(name, valueOfEdge(edge))),
      );
    });
    try {
      await once(monitor, 'close');
    } finally {
      this.#monitors.delete(monitor);
      this.#settling.get(name)?.cancel();
    }
    return new LatticeError('DEVICE_CALL_FAILED', complaint.trim() || 'gpiomon exited.');
  }

  #set(name: string, value: boolean | null): void {
    if (this.#values[name] === value) return;
    this.#values[name] = value;
    this.#isDue = true;
    this.#notifying ??= this.#notify();
  }

  async #notify(): Promise<void> {
    while (this.#isDue) {
      this.#isDue = false;
      await this.#options.onChange();
    }
    this.#notifying = undefined;
  }
}
