import type { Clock } from '../core/base/time/index.ts';

/** Deadlines, counted from the start of a read. `system` reads do not wait for a measurement. */
const TIMEOUTS_MS = {
  system: 2_000,
  fast: 10_000,
  oneWire: 10_000,
  // scd4x.c polls for up to 6 s on each of its three channels.
  slow: 20_000,
};
export type ReadKind = keyof typeof TIMEOUTS_MS;

/** The most concurrent 1-Wire reads; more would only wait for the bus. */
const ONE_WIRE_READS_MAX = 2;

export interface ReadRequest<T> {
  id: string;
  kind: ReadKind;
  /** Must not reject. */
  read(): Promise<T[]>;
  onTimeout(): void;
}

interface Job extends ReadRequest<unknown> {
  state: 'queued' | 'running' | 'overdue';
  result: PromiseWithResolvers<unknown[]>;
}

/**
 * Runs sysfs reads, each with its own deadline. A read cannot be cancelled and occupies a thread of libuv's pool until it returns,
 * so concurrency is limited: one thread stays free for disk writes, and another for fast devices. The queue holds at most one
 * read per device.
 */
export class ReadScheduler {
  readonly #clock: Clock;
  readonly #threads: number;
  readonly #jobs = new Map<string, Job>();

  constructor(clock: Clock, threads: number) {
    this.#clock = clock;
    this.#threads = Math.max(threads, 3);
  }

  isPending(id: string): boolean {
    const state = this.#jobs.get(id)?.state;
    return state === 'queued' || state === 'running';
  }

  /** Joins an unfinished read with the same id. The result is empty after a timeout, or if hung reads leave no thread for it. */
  run<T>(request: ReadRequest<T>): Promise<T[]> {
    const job: Job = this.#jobs.get(request.id) ?? { ...request, state: 'queued', result: Promise.withResolvers() };
    this.#jobs.set(job.id, job);
    this.#dispatch();
    return job.result.promise as Promise<T[]>;
  }

  #dispatch(): void {
    for (const job of this.#jobs.values()) {
      if (job.state !== 'queued') continue;
      if (this.#hasRoom(job, ['running', 'overdue'])) void this.#start(job);
      else if (!this.#hasRoom(job, ['overdue'])) this.#finish(job, []);
    }
  }

  #hasRoom({ kind }: Job, states: Job['state'][]): boolean {
    const others = [...this.#jobs.values()].filter(({ state }) => states.includes(state));
    const isBelow = (limit: number, ...kinds: ReadKind[]): boolean =>
      !kinds.includes(kind) || others.filter((other) => kinds.includes(other.kind)).length < limit;
    return (
      isBelow(this.#threads - 1, 'fast', 'slow', 'oneWire') &&
      isBelow(this.#threads - 2, 'slow', 'oneWire') &&
      isBelow(ONE_WIRE_READS_MAX, 'oneWire')
    );
  }

  async #start(job: Job): Promise<void> {
    job.state = 'running';
    const deadline = this.#clock.setTimer(TIMEOUTS_MS[job.kind], () => {
      job.state = 'overdue';
      job.result.resolve([]);
      job.onTimeout();
      this.#dispatch();
    });
    this.#finish(job, await job.read());
    deadline.cancel();
    this.#dispatch();
  }

  #finish(job: Job, result: unknown[]): void {
    this.#jobs.delete(job.id);
    job.result.resolve(result);
  }
}
