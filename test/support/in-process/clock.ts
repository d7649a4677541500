import os from 'node:os';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { type CommandIo, io, withIo } from '../../../core/base/command/io.ts';
import { type Clock, systemClock, type Timer } from '../../../core/base/time/index.ts';
import { ScheduledBackups } from '../../../gateway/jobs/backups/index.ts';
import { Activity } from './activity.ts';
import { Patches } from './patches.ts';

/** Between calls of `advance`, the clock moves this far after each real pause of the same length. */
const PACE_MS = 10;
/**
 * Timers shorter than this fire on time even when `advance` moves in coarse steps (`stepMs`). Such timers belong to work in progress, such
 * as a group commit.
 */
const SHORT_MS = 250;
const REAL: Clock = { ...systemClock, wallMs: Date.now };

interface Pending {
  dueMs: number;
  delayMs: number;
  isPeriodic: boolean;
  callback: () => void;
  owner: CommandIo & { hasEnded?: boolean };
}

/**
 * Orders the timers that fall due in the same clock jump: periodic ones first, longest period first. A heartbeat is then sent before the
 * more frequent check, or the timeout, that would report it missing.
 */
function firingOrder(a: Pending, b: Pending): number {
  const periodMs = ({ isPeriodic, delayMs }: Pending): number => (isPeriodic ? delayMs : 0);
  return periodMs(b) - periodMs(a) || a.dueMs - b.dueMs;
}

/**
 * The time of this whole process: `systemClock`, `Date`, `AbortSignal.timeout` and the uptime, but not `setTimeout`. It moves only
 * while the process is idle, so a busy machine expires no lease and starts no election. Left alone, it runs no faster than real
 * time, so that a test can simply await a command or a PUBACK.
 */
export class TestClock implements Clock {
  static current: TestClock | undefined;
  /** Set it before `install` for a site that makes its automatic snapshots. */
  static hasSnapshots = false;
  readonly #pending = new Set<Pending>();
  readonly #activity = new Activity();
  readonly #patches = new Patches();
  #nowMs = Math.ceil(systemClock.monotonicMs());
  #wallOffsetMs: number;
  #advancing: Promise<unknown> = Promise.resolve();

  /** Call it before starting any node, and `uninstall` after the last has stopped. */
  static install(start: string | number = Date.now()): TestClock {
    if (TestClock.current) throw new Error('A TestClock is already installed.');
    TestClock.current = new TestClock(new Date(start).getTime());
    return TestClock.current;
  }

  private constructor(wallMs: number) {
    this.#wallOffsetMs = wallMs - this.#nowMs;
    // The patched functions use `TestClock.current` rather than `this`, since they can outlive this clock: restoring a Vitest spy after
    // `uninstall` reinstates the patched function that the spy wrapped.
    const now = (): number => (TestClock.current ?? REAL).wallMs();
    const construct = (target: DateConstructor, args: unknown[]): Date =>
      Reflect.construct(target, args.length > 0 ? args : [now()]);
    this.#patches.assign(systemClock, {
      monotonicMs: () => (TestClock.current ?? REAL).monotonicMs(),
      setTimer: (...args) => (TestClock.current ?? REAL).setTimer(...args),
    });
    // The automatic snapshots run in a child process, which knows neither this clock nor a site in the test's process.
    if (!TestClock.hasSnapshots) this.#patches.assign(ScheduledBackups.prototype, { tendAfter() {} });
    this.#patches.assign(Date, { now });
    this.#patches.assign(globalThis, { Date: new Proxy(Date, { construct }) });
    this.#patches.assign(AbortSignal, { timeout: (delayMs) => this.#timeout(delayMs) });
    this.#patches.assign(os, { uptime: () => this.#nowMs / 1_000 });
    // Reports the event loop as always idle. Otherwise clock synchronization would take simulated time for event loop lag, and reject all
    // its measurements.
    this.#patches.assign(performance, {
      eventLoopUtilization: () => ({ idle: this.#nowMs, active: 0, utilization: 0 }),
    });
    void this.#keepPace();
  }

  uninstall(): void {
    if (TestClock.current !== this) return;
    TestClock.current = undefined;
    this.#pending.clear();
    this.#activity.stop();
    this.#patches.undo();
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#nowMs + this.#wallOffsetMs;
  }

  /** Sets only the wall clock, as an operator or NTP would. */
  setWallMs(wallMs: number): void {
    this.#wallOffsetMs = wallMs - this.#nowMs;
  }

  setTimer(delayMs: number, callback: () => void, precision?: 'coarse'): Timer {
    // As in Node.js, a timer takes at least 1 ms.
    const dueMs = this.#nowMs + (delayMs > 1 ? Math.ceil(delayMs) : 1);
    const pending = { dueMs, delayMs, isPeriodic: precision === 'coarse', callback, owner: io() };
    this.#pending.add(pending);
    return { cancel: () => void this.#pending.delete(pending) };
  }

  /**
   * Lets time pass as fast as the CPU allows. Timers fire in order, and the I/O of each ends before the next fires.
   * With `stepMs`, timers are delayed to the next multiple of it, so a loop that polls each second runs once in a step.
   * `shortMs: 0` delays the short timers too, for a node that keeps retrying something.
   */
  advance(durationMs: number, { stepMs = 1, shortMs = SHORT_MS } = {}): Promise<void> {
    const done = this.#advancing.then(() => this.#runUntil(this.#nowMs + durationMs, stepMs, shortMs));
    this.#advancing = done.catch(() => {});
    return done;
  }

  async #runUntil(endMs: number, stepMs: number, shortMs: number): Promise<void> {
    await this.#activity.idle();
    while (this.#nowMs < endMs && TestClock.current === this) {
      let wakeMs = endMs;
      for (const { dueMs, delayMs } of this.#pending)
        if (dueMs < wakeMs) wakeMs = Math.min(wakeMs, delayMs < shortMs ? dueMs : dueMs + ((endMs - dueMs) % stepMs));
      this.#nowMs = wakeMs;
      for (const timer of [...this.#pending].filter(({ dueMs }) => dueMs <= wakeMs).sort(firingOrder)) {
        // Skips cancelled timers, and those set by an in-process CLI command that has ended, as if its process had exited.
        if (!this.#pending.delete(timer) || timer.owner.hasEnded) continue;
        withIo(timer.owner, timer.callback);
        await this.#activity.idle();
      }
    }
  }

  async #keepPace(): Promise<void> {
    for (await sleep(PACE_MS); TestClock.current === this; await sleep(PACE_MS)) await this.advance(PACE_MS);
  }

  #timeout(delayMs: number): AbortSignal {
    const controller = new AbortController();
    this.setTimer(delayMs, () =>
      controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError')),
    );
    return controller.signal;
  }
}
