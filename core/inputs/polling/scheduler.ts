import { LatticeError } from '../../base/errors/index.ts';
import type { Clock, Timer } from '../../base/time/index.ts';
import type { Connection, Poll, Poller } from './descriptor.ts';

/*
 * Each endpoint runs one request at a time: commands first, then the poll that has been due longest. A poll that is still waiting
 * when its next one is due is skipped, so nothing piles up. A device that does not answer blocks its endpoint for a whole timeout,
 * so it is retried in the idle time between the healthy devices' polls, and otherwise for at most FAILING_SHARE of the time.
 */

const FAILING_SHARE = 0.1;
const COMMANDS_MAX = 32;
/** Intervals of whole seconds are aligned to the second, so that many devices share their wakeups and disk syncs. */
const GRID_MS = 1_000;

export interface Job<Settings = unknown> {
  poller: Poller<Settings>;
  settings: Settings;
  everyMs: number;
  timeZone?: () => string;
  /** Gets each poll, or its failure. `skipped` counts the polls before it for which the endpoint had no time. Must not throw. */
  onPoll(result: Poll | Error, skipped: number): void;
}

export interface ScheduledJob {
  /** Polls ahead of the schedule. The result also goes to `onPoll`. */
  read(expiresMs: number): Promise<Poll>;
  /** Rejects with DEVICE_CALL_FAILED, without writing, if the endpoint is busy until `expiresMs` (monotonic). */
  write(point: string, value: number | boolean, expiresMs: number): Promise<void>;
  /** Resolves once the endpoint's connection is closed, if no other job uses it. */
  remove(): Promise<void>;
}

interface Entry extends Job {
  dueMs: number;
  /** How long its last poll took, if that failed. */
  failedMs?: number | undefined;
}

/** Polls devices at their intervals, starting at once. Without a job it has no timer and no connection. */
export class Scheduler {
  readonly #clock: Clock;
  readonly #queues = new Map<string, EndpointQueue>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add<Settings>(job: Job<Settings>): ScheduledJob {
    const { key } = job.poller.endpointOf(job.settings);
    const queue = this.#queues.get(key) ?? new EndpointQueue(this.#clock);
    const entry: Entry = { ...job, dueMs: this.#clock.monotonicMs() };
    this.#queues.set(key, queue);
    queue.entries.add(entry);
    void queue.wake();
    return {
      read: (expiresMs) => queue.command(entry, expiresMs, () => queue.poll(entry)),
      write: (point, value, expiresMs) =>
        queue.command(entry, expiresMs, () => queue.write(entry, point, value, expiresMs)),
      remove: async () => {
        queue.entries.delete(entry);
        await queue.wake();
        if (queue.entries.size === 0 && this.#queues.get(key) === queue) this.#queues.delete(key);
      },
    };
  }
}

class EndpointQueue {
  readonly entries = new Set<Entry>();
  readonly #clock: Clock;
  readonly #commands: (() => Promise<void>)[] = [];
  #connection: Connection<unknown> | undefined;
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  /** Until then, failing devices are polled only in idle time. */
  #retryMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Starts work that is due. Resolves when the connection is closed if there are no entries, and otherwise at once. */
  async wake(): Promise<void> {
    this.#timer?.cancel();
    this.#running ??= Promise.resolve().then(() => this.#run());
    if (this.entries.size === 0) await this.#running;
  }

  command<T>(entry: Entry, expiresMs: number, work: () => Promise<T>): Promise<T> {
    if (this.#commands.length >= COMMANDS_MAX) return Promise.reject(notSent(`${COMMANDS_MAX} others are waiting`));
    return new Promise((resolve, reject) => {
      const run = async (): Promise<T> => {
        this.#assertLive(entry, expiresMs);
        return work();
      };
      this.#commands.push(() => run().then(resolve, reject));
      void this.wake();
    });
  }

  async poll(entry: Entry, skipped = 0): Promise<Poll> {
    const startMs = this.#clock.monotonicMs();
    const result = await this.#connect(entry)
      .then((connection) => connection.read(entry.settings))
      .catch((error: unknown) => (error instanceof Error ? error : new Error(String(error))));
    const endMs = this.#clock.monotonicMs();
    entry.failedMs = result instanceof Error ? endMs - startMs : undefined;
    if (entry.failedMs !== undefined && endMs > this.#healthyDueMs())
      this.#retryMs = startMs + entry.failedMs / FAILING_SHARE;
    if (this.entries.has(entry)) entry.onPoll(result, skipped);
    if (result instanceof Error) throw result;
    return result;
  }

  async write(entry: Entry, point: string, value: number | boolean, expiresMs: number): Promise<void> {
    const connection = await this.#connect(entry);
    this.#assertLive(entry, expiresMs);
    if (connection.write === undefined) throw notSent('the device has no writable points');
    await connection.write(entry.settings, point, value);
  }

  #assertLive(entry: Entry, expiresMs: number): void {
    if (!this.entries.has(entry)) throw notSent('the device is no longer polled here');
    if (this.#clock.monotonicMs() > expiresMs) throw notSent('it expired while the connection was busy');
  }

  async #run(): Promise<void> {
    for (;;) {
      const [command, next] = [this.#commands.shift(), this.#next()];
      const nowMs = this.#clock.monotonicMs();
      if (command !== undefined) await command();
      else if (next === undefined && this.#connection !== undefined) await this.#close();
      else if (next !== undefined && next.atMs <= nowMs) await this.#pollDue(next.entry, nowMs);
      else {
        this.#timer = next && this.#clock.setTimer(Math.ceil(next.atMs - nowMs), () => void this.wake());
        this.#running = undefined;
        return;
      }
    }
  }

  async #pollDue(entry: Entry, nowMs: number): Promise<void> {
    const { dueMs, everyMs, failedMs } = entry;
    const skipped = Math.floor((nowMs - dueMs) / everyMs);
    entry.dueMs += (skipped + 1) * everyMs;
    if (everyMs % GRID_MS === 0) entry.dueMs = Math.round(entry.dueMs / GRID_MS) * GRID_MS;
    // `onPoll` has the failure.
    await this.poll(entry, failedMs === undefined ? skipped : 0).catch(() => {});
  }

  #next(): { entry: Entry; atMs: number } | undefined {
    const [nowMs, healthyMs] = [this.#clock.monotonicMs(), this.#healthyDueMs()];
    let next: { entry: Entry; atMs: number } | undefined;
    for (const entry of this.entries) {
      const { dueMs, failedMs } = entry;
      const fits = failedMs === undefined || Math.max(nowMs, dueMs) + failedMs <= healthyMs;
      const atMs = Math.max(nowMs, fits ? dueMs : Math.max(dueMs, this.#retryMs));
      if (next === undefined || atMs < next.atMs || (atMs === next.atMs && dueMs < next.entry.dueMs))
        next = { entry, atMs };
    }
    return next;
  }

  #healthyDueMs(): number {
    let firstMs = Number.POSITIVE_INFINITY;
    for (const { dueMs, failedMs } of this.entries) if (failedMs === undefined) firstMs = Math.min(firstMs, dueMs);
    return firstMs;
  }

  async #connect({ poller, timeZone }: Entry): Promise<Connection<unknown>> {
    this.#connection ??= await poller.open(this.#clock, timeZone);
    return this.#connection;
  }

  async #close(): Promise<void> {
    const connection = this.#connection;
    this.#connection = undefined;
    await Promise.allSettled([connection?.close()]);
  }
}

function notSent(reason: string): LatticeError {
  return new LatticeError('DEVICE_CALL_FAILED', `The command was not sent: ${reason}.`);
}
