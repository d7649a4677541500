import { type ChildProcess, spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { isRefusedData } from '../../../core/base/files/index.ts';
import { AWAIT_START_VARIABLE, type ChildMessage } from '../../../core/base/process/host.ts';
import { type CallHandler, type ParentCall, replyTo } from '../../../core/base/process/parent-calls.ts';
import { LogFile } from './log-file.ts';

export interface SupervisedOptions {
  name: string;
  /** For example ['broker', '--config', …]. */
  args: readonly string[];
  /** The path of lattice.ts. */
  entry: string;
  logPath: string;
  /** The process loads its code at once, but starts its service only when this resolves. It must not reject. */
  after?: Promise<unknown> | undefined;
  /** V8's young-generation size. Default: 4. With 32, a broker with a busy link uses half the CPU and up to 60 MB more memory. */
  semiSpaceMib?: number;
  /** Added to the parent's environment. */
  env?: Record<string, string>;
  /** The Node.js binary. Default: this process's. */
  execPath?: string;
  /** A module to import before the entry. */
  preload?: URL;
  /** Handles the requests of the child's `parentCaller`. */
  onCall?: CallHandler;
}

interface SupervisedEvents {
  ready: [detail: Record<string, unknown>];
  /** The process exited unexpectedly and restarts after delayMs. */
  restarting: [reason: string, delayMs: number];
  /** A restart failed for a reason that retrying cannot fix; the process stays down. */
  fatal: [error: LatticeError];
}

const SEMI_SPACE_MIB = 4;
export const BROKER_SEMI_SPACE_MIB = 32;
/**
 * A gateway's V8 semi-space size. Readings stay in memory until synced, so with 4 MiB a busy gateway spends a third of its time
 * in GC.
 */
export const GATEWAY_SEMI_SPACE_MIB = 16;

/**
 * Settings against heap fragmentation. By default glibc's malloc gives each pool thread its own arena, and raises its mmap
 * threshold after the first large free (mallopt(3), M_MMAP_THRESHOLD).
 */
const SMALL_MALLOC = {
  MALLOC_ARENA_MAX: '2',
  MALLOC_MMAP_THRESHOLD_: String(1024 ** 2),
  MALLOC_TRIM_THRESHOLD_: String(4 * 1024 ** 2),
};

/**
 * Options that limit memory use, unless NODE_OPTIONS sizes the heap. By default V8 lets a 40 MB heap grow severalfold before
 * collecting.
 */
export function smallProcess(semiSpaceMib = SEMI_SPACE_MIB): { execArgv: string[]; env: Record<string, string> } {
  const isSized = process.env['NODE_OPTIONS']?.includes('semi-space');
  const execArgv = isSized ? [] : [`--max-semi-space-size=${semiSpaceMib}`, '--heap-growing-percent=40'];
  return { execArgv: [...execArgv, '--disable-warning=ExperimentalWarning'], env: SMALL_MALLOC };
}

const BACKOFF_MS_MIN = 200;
const BACKOFF_MS_MAX = 5_000;
/** Running this long resets the restart backoff. */
const STABLE_MS = 30_000;

/** A child process that is restarted whenever it exits, until stopped. */
export class Supervised extends EventEmitter<SupervisedEvents> {
  readonly name: string;
  readonly #options: SupervisedOptions;
  readonly #log: LogFile;
  #child: ChildProcess | undefined;
  #restartTimer: NodeJS.Timeout | undefined;
  #isStopping = false;
  #isHeld = false;
  #wasReady = false;
  #backoffMs = BACKOFF_MS_MIN;
  restarts = 0;

  constructor(options: SupervisedOptions) {
    super();
    this.name = options.name;
    this.#options = options;
    this.#log = new LogFile(options.logPath);
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Resolves with the child's ready message. Rejects if it exits before it is first ready. */
  async start(): Promise<Record<string, unknown>> {
    const failed = new Promise<never>((_resolve, reject) => {
      this.#spawn(reject);
    });
    const [detail] = (await Promise.race([once(this, 'ready'), failed])) as [Record<string, unknown>];
    return detail;
  }

  /** Sends SIGTERM, then SIGKILL at the deadline. Idempotent. */
  async stop(timeoutMs: number): Promise<void> {
    this.#isStopping = true;
    clearTimeout(this.#restartTimer);
    const child = this.#child;
    if (child !== undefined && child.exitCode === null && child.signalCode === null) {
      const exited = once(child, 'exit');
      child.kill('SIGTERM');
      const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs);
      await exited;
      clearTimeout(timer);
    }
    await this.#log.close();
  }

  /** Ends the process, and keeps it down until release(). This is no crash, so it adds nothing to the restart backoff. */
  hold(signal: NodeJS.Signals): void {
    this.#isHeld = true;
    clearTimeout(this.#restartTimer);
    this.#child?.kill(signal);
  }

  /** Restarts a held process, unless it was stopped meanwhile, and resolves once it is ready. */
  async release(): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'exit');
    this.#isHeld = false;
    if (this.#isStopping) return;
    this.#spawn();
    await once(this, 'ready');
  }

  /** Sends an IPC message, which is dropped if the process is down. */
  send(message: object): void {
    this.#child?.send(message, () => {});
  }

  #spawn(reject?: (error: Error) => void): void {
    const startedMs = performance.now();
    let failure: LatticeError | undefined;
    const ended = (reason: string): void => {
      this.#child = undefined;
      if (this.#isStopping || this.#isHeld) return;
      if (!this.#wasReady && reject !== undefined) {
        reject(failure ?? new LatticeError('INTERNAL', `${this.name} ${reason}. Its log: ${this.#log.path}`));
        return;
      }
      if (failure !== undefined && isRefusedData(failure)) this.emit('fatal', failure);
      else this.#restartLater(failure?.message ?? reason, performance.now() - startedMs);
    };
    let child: ChildProcess;
    try {
      child = this.#spawnChild();
    } catch (error) {
      ended(`could not be started: ${messageOf(error)}`);
      return;
    }
    child.on('error', (error) => {
      // Some spawn failures arrive as this event, with no 'exit'. Other errors, such as a failed signal or message, do not end
      // the process.
      if (child.pid === undefined) ended(`could not be started: ${messageOf(error)}`);
    });
    // Spawn failed, so stop() has nothing to wait for.
    if (child.pid === undefined) return;
    this.#child = child;
    child.stdout?.on('data', (chunk: Uint8Array) => this.#log.write(chunk));
    child.stderr?.on('data', (chunk: Uint8Array) => this.#log.write(chunk));
    child.on('message', (message: ChildMessage | ParentCall | { type: 'loaded' }) => {
      if (message.type === 'call') return void replyTo(child, message, this.#options.onCall);
      if (message.type === 'loaded')
        return void this.#options.after?.then(() => child.send({ type: 'start' }, () => {}));
      if (message.type === 'failed') {
        failure = new LatticeError(message.code, `${this.name}: ${message.detail}`);
        return;
      }
      this.#wasReady = true;
      this.emit('ready', message.detail);
    });
    child.on('exit', (code, signal) => ended(signal === null ? `exited with code ${code}` : `was killed by ${signal}`));
  }

  #spawnChild(): ChildProcess {
    const { execPath = process.execPath, entry, args, env, semiSpaceMib, preload } = this.#options;
    // Detached, so that Ctrl-C reaches only the parent, which stops the children in order. They still exit when the IPC channel
    // closes.
    const small = smallProcess(semiSpaceMib);
    return spawn(execPath, [...small.execArgv, ...(preload ? [`--import=${preload}`] : []), entry, ...args], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      detached: true,
      env: { ...small.env, ...process.env, ...env, ...(this.#options.after && { [AWAIT_START_VARIABLE]: '1' }) },
    });
  }

  #restartLater(reason: string, ranMs: number): void {
    if (ranMs > STABLE_MS) this.#backoffMs = BACKOFF_MS_MIN;
    const delayMs = this.#backoffMs;
    this.#backoffMs = Math.min(BACKOFF_MS_MAX, this.#backoffMs * 2);
    this.restarts++;
    this.emit('restarting', reason, delayMs);
    this.#restartTimer = setTimeout(() => this.#spawn(), delayMs);
  }
}
