import type { Logger } from 'pino';
import type { Registry } from 'prom-client';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { aborted, type Clock, delay } from '../../../core/base/time/index.ts';
import { addCounter, addGauge } from '../../../core/net/http/index.ts';
import type { FencingToken } from '../../../core/protocol/index.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { type Coordinator, claimFence, retrying } from '../../cluster/coordination/index.ts';
import { cronSchedule, type Schedule } from './schedule.ts';
import { ScheduledJob } from './scheduled-job.ts';
import type { Job, JobCounters } from './types.ts';

const TAKE_OVER_AGAIN_MS = 5_000;

export interface JobRunnerOptions {
  jobs: Job[];
  coordinator: Pick<Coordinator, 'get' | 'transaction'>;
  /** Calls the listener with an increasing fencing token when this gateway becomes leader, and with undefined when it stops leading. */
  onLeadership: (listener: (fencingToken: number | undefined) => void) => () => void;
  /** The fencing tokens' scope. It must change whenever tokens restart, e.g. with another consensus driver. */
  scope: string;
  /** Name of this gateway. */
  gateway: string;
  clock: Clock;
  random: Random;
  log: Logger;
  /** Builds a schedule from a job's expression. Default: cronSchedule. */
  schedule?: (expression: string) => Schedule;
}

/** One period of leadership. */
interface Tenure {
  ended: AbortController;
  /** Resolves once all job runs started in this period of leadership have ended. */
  over: Promise<void>;
}

/** Runs the site's jobs while this gateway is leader. Runs of one job never overlap on this gateway, even across terms. */
export class JobRunner {
  readonly #options: JobRunnerOptions;
  readonly #counters: Map<string, JobCounters>;
  #stopListening: (() => void) | undefined;
  #tenure: Tenure | undefined;
  #running: readonly ScheduledJob[] = [];

  constructor(options: JobRunnerOptions) {
    this.#options = { ...options, jobs: [...options.jobs] };
    this.#counters = new Map(options.jobs.map(({ name }) => [name, noCounts()]));
  }

  get counters(): ReadonlyMap<string, Readonly<JobCounters>> {
    return this.#counters;
  }

  get jobs(): readonly Job[] {
    return this.#options.jobs;
  }

  /**
   * Runs a job now, regardless of its schedule. Throws JOB_UNKNOWN, JOB_RUNNING, or JOBS_ELSEWHERE if this gateway is not the
   * leader.
   */
  runNow(name: string): { startedAtMs: number } {
    if (!this.#options.jobs.some((job) => job.name === name)) {
      const names = this.#options.jobs.map((job) => job.name).join(', ');
      throw new LatticeError('JOB_UNKNOWN', `Unknown job ${name}; available jobs: ${names}.`);
    }
    const job = this.#running.find((one) => one.name === name);
    if (job === undefined || this.#tenure?.ended.signal.aborted !== false || !job.isReady) {
      throw new LatticeError('JOBS_ELSEWHERE', `${this.#options.gateway} is not the site leader.`);
    }
    return job.runNow();
  }

  get running(): number {
    return this.#running.filter(({ isRunning }) => isRunning).length;
  }

  /** The jobs that keep failing, while this gateway runs them. */
  get problems(): (Finding & { job: string })[] {
    return this.#running.flatMap(({ name: job, fault }) =>
      fault ? { code: 'JOB_FAILING', reason: fault, subject: { job }, job } : [],
    );
  }

  /** Must be called before `start`. */
  add(job: Job): void {
    this.#options.jobs.push(job);
    this.#counters.set(job.name, noCounts());
  }

  start(): void {
    this.#stopListening ??= this.#options.onLeadership((token) => {
      this.#tenure?.ended.abort();
      if (token !== undefined) this.#lead(token);
    });
  }

  /** Resolves once all runs have ended. Idempotent. */
  async stop(): Promise<void> {
    this.#stopListening?.();
    this.#tenure?.ended.abort();
    await this.#tenure?.over;
  }

  #lead(token: number): void {
    const ended = new AbortController();
    const before = this.#tenure?.over ?? Promise.resolve();
    this.#tenure = { ended, over: before.then(() => this.#serve(token, ended)) };
  }

  /** Runs until leadership ends. Never rejects. */
  async #serve(token: number, ended: AbortController): Promise<void> {
    const { clock, log } = this.#options;
    while (!ended.signal.aborted) {
      try {
        await this.#serveOnce({ scope: this.#options.scope, token }, ended);
      } catch (error) {
        // Keep retrying: no other gateway runs the jobs while this one leads.
        const reason = { code: codeOf(error), reason: messageOf(error), fencingToken: token };
        log.error(reason, "failed to take over the site's jobs; retrying");
        await delay(clock, TAKE_OVER_AGAIN_MS, ended.signal);
      }
    }
  }

  /** Takes over the jobs and runs them until leadership ends. Rejects if the coordinator rejects the takeover. */
  async #serveOnce(fence: FencingToken, ended: AbortController): Promise<void> {
    const { coordinator, schedule = cronSchedule, gateway, clock, random, log } = this.#options;
    const { signal } = ended;
    const onFenced = (error: unknown): void => {
      const { token: fencingToken } = fence;
      log.warn({ code: codeOf(error), reason: messageOf(error), fencingToken }, "a newer leader runs the site's jobs");
      ended.abort();
    };
    const jobs = this.#options.jobs.map((job) => {
      const counters = this.#counters.get(job.name)!;
      const deps = { coordinator, schedule, gateway, clock, random, log, fence, signal, onFenced, counters };
      return new ScheduledJob(job, deps);
    });
    this.#running = jobs;
    try {
      await retrying({ clock, random }, signal, () => claimFence(coordinator, fence, { signal }));
      // Wait for every job's startup, even if one fails, so that none starts after it was stopped.
      const begun = await Promise.allSettled(jobs.map((job) => job.begin()));
      for (const result of begun) if (result.status === 'rejected') throw result.reason;
      await aborted(signal);
    } catch (error) {
      if (codeOf(error) === 'FENCED') onFenced(error);
      else if (!signal.aborted) throw error;
    } finally {
      await Promise.all(jobs.map((job) => job.stop()));
      this.#running = [];
    }
  }
}

function noCounts(): JobCounters {
  return { succeeded: 0, failed: 0, cutShort: 0, overlapped: 0, madeUp: 0, fenced: 0 };
}

export function fillJobMetrics(registry: Registry, runner: Pick<JobRunner, 'counters' | 'running'>): void {
  const events = addCounter(registry, 'lattice_gateway_job_events_total', 'Scheduled job runs, by outcome', [
    'job',
    'event',
  ]);
  for (const [job, counters] of runner.counters) {
    for (const [event, count] of Object.entries(counters)) events.inc({ job, event }, count);
  }
  addGauge(registry, 'lattice_gateway_jobs_running', 'Running jobs').set(runner.running);
}
