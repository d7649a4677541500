import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants, hostname } from 'node:os';
import { io } from '../../../core/base/command/io.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type HeldLock, Lock } from '../../../core/coordination/lock.ts';
import { Session } from '../../../core/coordination/session.ts';
import { DEPS, openSite, type SiteOptions } from '../../clients/site.ts';
import { startWatchdog } from './watchdog.ts';

/** Grace period before SIGKILL for a command whose lock was lost. */
const KILL_AFTER_MS = 5_000;
/**
 * A process group lets signals reach the command's children too. Not used at a terminal, where the command would lose keyboard
 * input.
 */
const hasOwnGroup = (): boolean => !io().stdin.isTTY;
/** Shell convention: the exit code is 128 + the signal number. */
const EXIT_BY_SIGNAL = 128;

export interface LockOptions extends SiteOptions {
  name: string;
  command: string[];
  timeoutS?: number | undefined;
  ttlS: number;
}

/**
 * Runs a command while holding the lock, and resolves with its exit code. Throws LOCK_TIMEOUT, LOCK_LOST (after terminating the
 * command), and USAGE if the command does not exist.
 */
export async function lock({ name, command, timeoutS, ttlS, ...options }: LockOptions): Promise<number> {
  const interrupts = new Interrupts();
  const { coordinator } = openSite(options);
  const say = (event: string, fencingToken: number): void => {
    // Events go to stderr, because stdout belongs to the command being run.
    if (options.json) io().stderr.write(`${JSON.stringify({ event, lock: name, fencingToken })}\n`);
  };
  const session = await Session.open(coordinator, DEPS, { ttlMs: ttlS * 1_000, signal: interrupts.told });
  try {
    const held = await new Lock(session, name, { owner: `${hostname()} ${process.pid}` }).acquire({
      signal: interrupts.told,
      ...(timeoutS === undefined ? {} : { timeoutMs: timeoutS * 1_000 }),
    });
    say('acquired', held.fencingToken);
    try {
      return await runHolding(held, name, command, interrupts);
    } finally {
      say(held.isHeld() ? 'released' : 'lost', held.fencingToken);
      // Lets a signal interrupt the release, which otherwise blocks until the session expires if no gateway is reachable.
      await Promise.race([held.release(), interrupts.next()]);
    }
  } finally {
    await session.close();
    await coordinator.close();
  }
}

async function runHolding(held: HeldLock, name: string, command: string[], interrupts: Interrupts): Promise<number> {
  const [program, ...args] = command as [string, ...string[]];
  const watchdog = await startWatchdog();
  const child = spawn(program, args, {
    stdio: 'inherit',
    detached: hasOwnGroup(),
    env: { ...process.env, ...watchdog.env, LATTICE_LOCK_NAME: name, LATTICE_FENCING_TOKEN: String(held.fencingToken) },
  });
  if (child.pid !== undefined) watchdog.watch(hasOwnGroup() ? -child.pid : child.pid);
  interrupts.passOnTo(child);
  let lost: unknown;
  let killing: { cancel(): void } | undefined;
  const onLost = (): void => {
    lost = held.lost.reason;
    sendSignal(child, 'SIGTERM');
    killing = DEPS.clock.setTimer(KILL_AFTER_MS, () => sendSignal(child, 'SIGKILL'));
  };
  held.lost.addEventListener('abort', onLost, { once: true });
  if (held.lost.aborted) onLost();
  try {
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals | null];
    if (lost !== undefined || interrupts.told.aborted) await watchdog.endAll(KILL_AFTER_MS);
    if (lost !== undefined) throw lost;
    return code ?? EXIT_BY_SIGNAL + (signal === null ? 0 : constants.signals[signal]);
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    throw new LatticeError('USAGE', `${program} cannot be run: ${messageOf(cause)}.`, { cause });
  } finally {
    held.lost.removeEventListener('abort', onLost);
    killing?.cancel();
    watchdog.cancel();
  }
}

/** Handles termination signals: they abort waiting for the lock or its release, and are forwarded to the running command. */
class Interrupts {
  readonly #told = new AbortController();
  #onNext: () => void = () => {};
  #child: ChildProcess | undefined;

  constructor() {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      io().on(signal, () => {
        this.#told.abort();
        this.#onNext();
        // Does not forward a terminal's Ctrl-C: the command already got it, and many programs treat a second SIGINT differently.
        if (this.#child !== undefined && (signal !== 'SIGINT' || hasOwnGroup())) sendSignal(this.#child, signal);
      });
    }
  }

  get told(): AbortSignal {
    return this.#told.signal;
  }

  /** Resolves on the next signal. Only the latest caller is notified. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#onNext = resolve;
    });
  }

  passOnTo(child: ChildProcess): void {
    this.#child = child;
    if (this.#told.signal.aborted) sendSignal(child, 'SIGTERM');
  }
}

/** False if no process is left to signal. */
function sendSignal(child: ChildProcess, signal: NodeJS.Signals): boolean {
  if (!hasOwnGroup() || child.pid === undefined) return child.kill(signal);
  try {
    return process.kill(-child.pid, signal);
  } catch {
    return false;
  }
}
