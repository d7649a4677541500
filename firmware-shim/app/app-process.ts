import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { dirname } from 'node:path';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { inspect } from 'node:util';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay, repeat, type Timer, waitAtMost } from '../../core/base/time/index.ts';
import { placeOf } from '../../core/device/definition/index.ts';
import type { Secrets } from '../../core/device/link/index.ts';
import type { ShadowState, Values } from '../../core/protocol/index.ts';
import { LineSplitter, TOO_LONG } from '../socket/line-splitter.ts';
import type { Entry } from './entry.ts';
import type { ChildMessage, Description, Requests } from './messages.ts';

export const APP_LIMITS = {
  /** For loading the program and running its `start`. */
  startMs: 60_000,
  /** For a blocked event loop, a switch command and `onSettings`. */
  hangMs: 30_000,
  /** For turning the switches off and running `stop`. */
  stopMs: 3_000,
  /** Resident and swapped, so it includes Buffers. */
  memoryMib: Math.min(512, Math.floor(totalmem() / 2 ** 21)),
  /** Further readings wait, and further output is dropped. */
  perSecond: 100,
};
const POLL_MS = 250;
const TRACE_TIMEOUT_MS = 2_000;
const LINE_BYTES_MAX = 4_096;
const HOW_LENGTH_MAX = 400;
/** Masking shorter text would garble the log, and so give the text away. */
const MASKED_LENGTH_MIN = 4;

/**
 * Starts the child with a guard in its process group. The guard sees the shim's death as the end of its input, and kills the group even
 * if the program's event loop is blocked. If the machine runs out of memory, the kernel picks the program first.
 */
const GUARDED = `exec 9<&0 </dev/null
(trap '' TERM; read _ <&9; sleep ${APP_LIMITS.stopMs / 1_000}; kill -KILL 0) >/dev/null 2>&1 3>&- &
{ echo 1000 >/proc/self/oom_score_adj; } 2>/dev/null
exec "$@" 9<&-`;
const SHIMS_OWN = /^(?:NOTIFY_SOCKET|WATCHDOG_.*|MALLOC_.*|LATTICE_(?:RELEASE|LAUNCHER))$/;

export interface AppProcessOptions extends Entry {
  /** The working folder and HOME. Default: those of this process. */
  home?: string;
  device: string;
  settings: ShadowState;
  secrets?: Secrets | undefined;
  clock: Clock;
  nowMs: () => number | undefined;
  onReading: (values: Values) => unknown;
  onLine: (line: string, isError: boolean) => void;
  /** Called for a reading that was skipped or delayed, and for dropped output. */
  onSkipped: (reason: string) => void;
  limits?: Partial<typeof APP_LIMITS>;
}

/** One run of the user's program, in a child process with its own process group. */
export class AppProcess {
  /** Resolves with undefined if the program fails or is stopped first. */
  readonly started: Promise<Description | undefined>;
  readonly #failed = Promise.withResolvers<string>();
  readonly #options: AppProcessOptions;
  readonly #limits: typeof APP_LIMITS;
  readonly #child: ChildProcess;
  readonly #exited: Promise<void>;
  readonly #timer: Timer;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  #nextId = 0;
  #hasExited = false;
  #isStarted = false;
  /** Durations are counted in polls, so that a stall of the whole machine is not taken for a hang. */
  #polls = 0;
  #pingedAt: number | undefined;
  #counts = { readings: 0, lines: 0 };
  /** Set while a stack trace is awaited on stderr. */
  #trace: { stack: string } | undefined;

  constructor(options: AppProcessOptions) {
    const { file, home, device, settings, secrets, clock } = options;
    this.#options = options;
    this.#limits = { ...APP_LIMITS, ...options.limits };
    // A checkout and the npm package have the host as a file, and the bundle contains it.
    const host = fileURLToPath(new URL('host.ts', import.meta.url));
    const flags = [
      '--trace-sigint',
      '--disable-warning=ExperimentalWarning',
      `--max-old-space-size=${this.#limits.memoryMib}`,
    ];
    const argv = [process.execPath, ...flags, existsSync(host) ? host : import.meta.filename, '--host-app'];
    const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !SHIMS_OWN.test(name)));
    const PATH = `${dirname(process.execPath)}:${process.env['PATH'] ?? '/usr/bin:/bin'}`;
    const child = spawn('/bin/sh', ['-c', GUARDED, 'sh', ...argv], {
      cwd: home,
      env: { ...inherited, PATH, ...(home && { HOME: home }) },
      stdio: ['pipe', 'pipe', 'pipe', 'ipc'],
      detached: true,
    });
    this.#child = child;
    this.#exited = new Promise<string>((resolve) => {
      child.on('error', (error) => resolve(`could not be started: ${messageOf(error)}`));
      child.on('exit', (code, signal) => resolve(code === null ? `ended with ${signal}` : `exited with code ${code}`));
    }).then((how) => {
      this.#killGroup();
      this.#hasExited = true;
      if (this.#trace === undefined) this.fail(how);
      for (const { reject } of this.#pending.values()) reject(notRunning());
    });
    child.on('message', (message: ChildMessage) => void this.#take(message));
    this.#follow(child.stdout, false);
    this.#follow(child.stderr, true);
    this.#timer = repeat(clock, POLL_MS, () => this.#poll());
    this.#ping();
    const starting = this.ask('start', { file, name: device, settings, secrets }).finally(() => {
      this.#isStarted = true;
    });
    this.started = Promise.race([starting, this.failed.then(() => undefined)]).catch(() => undefined);
  }

  /** Resolves with the first failure, such as "exited with code 1". The caller must still call `stop`. */
  get failed(): Promise<string> {
    return this.#failed.promise;
  }

  fail(how: string): void {
    this.#failed.resolve(this.#shortened(how));
  }

  /** Rejects with the program's error, or with DEVICE_CALL_FAILED if it ends first. */
  ask<Name extends keyof Requests>(
    name: Name,
    ...args: Parameters<Requests[Name]>
  ): Promise<Awaited<ReturnType<Requests[Name]>>> {
    if (this.#hasExited) return Promise.reject(notRunning());
    const [id, response] = [this.#nextId++, Promise.withResolvers<unknown>()];
    this.#pending.set(id, response);
    this.#child.send?.({ id, name, args }, () => {});
    return response.promise.finally(() => this.#pending.delete(id)) as never;
  }

  /** Counts it as a hang if the work has not ended in time. */
  inTime<T>(what: string, work: Promise<T>, extraMs = 0): Promise<T> {
    const { hangMs } = this.#limits;
    const timer = this.#options.clock.setTimer(
      hangMs + extraMs,
      () => void this.#interrupt(`did not finish ${what} in ${hangMs / 1_000} s`),
    );
    return work.finally(() => timer.cancel());
  }

  /** Ends the process group. Resolves with whether the program turned its switches off first. */
  async stop(): Promise<boolean> {
    const { clock } = this.#options;
    let areOff = false;
    const asked = this.ask('stop').then((result) => {
      areOff = result;
    });
    await waitAtMost(clock, this.#limits.stopMs, asked).catch(() => {});
    this.#timer.cancel();
    this.#killGroup();
    // A process that is stuck in a driver survives SIGKILL.
    await waitAtMost(clock, this.#limits.stopMs, this.#exited);
    for (const { reject } of this.#pending.values()) reject(notRunning());
    return areOff;
  }

  async #take(message: ChildMessage): Promise<void> {
    const { clock, onReading, onSkipped } = this.#options;
    if (message.type === 'response') {
      const { id, result, error } = message;
      if (error === undefined) this.#pending.get(id)?.resolve(result);
      else this.#pending.get(id)?.reject(new LatticeError(error.code, this.#relative(this.#masked(error.message))));
    } else if (message.type === 'reading') {
      await onReading(message.values);
      if (++this.#counts.readings > this.#limits.perSecond) {
        onSkipped(`The program takes more than ${this.#limits.perSecond} readings a second, and must wait.`);
        await delay(clock, 1_000);
      }
      await this.ask('recorded').catch(() => {});
    } else if (message.type === 'failed') this.fail(message.how);
    else if (message.type === 'skipped') onSkipped(`The program ${this.#shortened(message.how)}.`);
  }

  #follow(stream: Readable | null, isError: boolean): void {
    const { onLine, onSkipped } = this.#options;
    const { perSecond } = this.#limits;
    let splitter = new LineSplitter(LINE_BYTES_MAX);
    const pass = (lines: ReturnType<LineSplitter['push']>): void => {
      for (const line of lines) {
        if (line === TOO_LONG) onSkipped(`The program printed a line of more than ${LINE_BYTES_MAX} bytes.`);
        else if (++this.#counts.lines > perSecond)
          onSkipped(`The program prints more than ${perSecond} lines a second.`);
        else if (line !== '') onLine(this.#masked(line), isError);
      }
    };
    stream?.on('end', () => pass(splitter.end()));
    stream?.on('data', (chunk: Buffer) => {
      if (isError && this.#trace !== undefined) this.#trace.stack = (this.#trace.stack + chunk).slice(-LINE_BYTES_MAX);
      if (this.#counts.lines <= perSecond) return pass(splitter.push(chunk));
      // Splitting a flood would cost the shim too much CPU time.
      splitter = new LineSplitter(LINE_BYTES_MAX);
      pass(['']);
    });
  }

  #poll(): Promise<void> | undefined {
    const { startMs, hangMs, memoryMib } = this.#limits;
    if (this.#hasExited) return;
    if ((++this.#polls * POLL_MS) % 1_000 === 0) {
      this.#counts = { readings: 0, lines: 0 };
      if (this.#pingedAt === undefined) this.#ping();
    }
    if (memoryMibOf(this.#child.pid) > memoryMib)
      return this.#interrupt(`used more than ${memoryMib} MiB of memory`, POLL_MS);
    if (!this.#isStarted)
      return this.#polls * POLL_MS > startMs ? this.#interrupt(`did not start in ${startMs / 1_000} s`) : undefined;
    const silentMs = (this.#polls - (this.#pingedAt ?? this.#polls)) * POLL_MS;
    return silentMs > hangMs ? this.#interrupt(`did not respond for ${hangMs / 1_000} s`) : undefined;
  }

  #ping(): void {
    const { nowMs, clock } = this.#options;
    this.#pingedAt = this.#polls;
    const onResponse = (): void => {
      this.#pingedAt = undefined;
    };
    this.ask('ping', (nowMs() ?? clock.wallMs()) - clock.wallMs()).then(onResponse, () => {});
  }

  /** With --trace-sigint, Node.js prints the stack of the code that is running, and exits. */
  async #interrupt(how: string, waitMs = TRACE_TIMEOUT_MS): Promise<void> {
    if (this.#trace !== undefined) return;
    this.#trace = { stack: '' };
    this.#child.kill('SIGINT');
    await waitAtMost(this.#options.clock, waitMs, new Promise((resolve) => this.#child.once('close', resolve)));
    this.#killGroup();
    const place = placeOf(this.#trace);
    this.fail(place === undefined ? how : `${how}, at ${place}`);
  }

  #killGroup(): void {
    try {
      if (this.#child.pid !== undefined && !this.#hasExited) process.kill(-this.#child.pid, 'SIGKILL');
    } catch {
      // The group has ended.
    }
  }

  #relative(text: string): string {
    return text.replaceAll(`${this.#options.root}/`, '');
  }

  /** Errors often quote a URL or a header, and they reach the log and the `app_status` metric, which every reader sees. */
  #masked(text: string): string {
    const forms = Object.values(this.#options.secrets ?? {}).flatMap((it) => [
      ...it.split(/\r?\n/),
      encodeURIComponent(it.toWellFormed()),
      new URLSearchParams({ '': it }).toString().slice(1),
      ...[JSON.stringify(it), inspect(it)].map((quoted) => quoted.slice(1, -1)),
    ]);
    const longestFirst = forms.filter(({ length }) => length >= MASKED_LENGTH_MIN).sort((a, b) => b.length - a.length);
    return longestFirst.reduce((masked, form) => masked.replaceAll(form, '***'), text);
  }

  #shortened(how: string): string {
    return this.#relative(this.#masked(how)).slice(0, HOW_LENGTH_MAX).replace(/\.$/, '');
  }
}

export const notRunning = (): LatticeError => new LatticeError('DEVICE_CALL_FAILED', 'The program is not running.');

/** 0 without /proc, where only the heap is limited. */
function memoryMibOf(pid: number | undefined): number {
  try {
    const sizes = readFileSync(`/proc/${pid}/status`, 'latin1').matchAll(/^Vm(?:RSS|Swap):\s*(\d+)/gm);
    return [...sizes].reduce((sum, [, kib]) => sum + Number(kib), 0) / 1_024;
  } catch {
    return 0;
  }
}
