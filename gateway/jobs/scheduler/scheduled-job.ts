import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, OnDemandTimer, type Timer } from '../../../core/base/time/index.ts';
import type { FencingToken, JobRecord } from '../../../core/protocol/index.ts';
import { type Coordinator, fencedTransaction, retrying } from '../../cluster/coordination/index.ts';
import { jobKey, jobRecordIn } from './record.ts';
import type { Schedule } from './schedule.ts';
import type { Job, JobContext, JobCounters } from './types.ts';

/** Tolerance for clock differences between gateways and for timers that fire early. */
const EARLY_MS = 500;
const DETAIL_LENGTH_MAX = 500;
/** This many consecutive failures make a job unhealthy. */
const FAILURES_MAX = 3;
/** A failed job is retried after this time regardless of its schedule, or after ten times its duration if that is longer. */
const RETRY_MS = 60_000;
const RETRY_DURATIONS = 10;
/** Progress is saved at most this often, so a short run saves none. */
const PROGRESS_MS = 5_000;

export interface ScheduledJobDeps {
  coordinator: Pick<Coordinator, 'get' | 'transaction'>;
  schedule: (expression: string) => Schedule;
  /** Name of this gateway. */
  gateway: string;
  clock: Clock;
  random: Random;
  log: Logger;
  fence: FencingToken;
  /** Aborts when this gateway loses leadership. */
  signal: AbortSignal;
  counters: JobCounters;
  /** Called when a newer leader has fenced this one. */
  onFenced: (error: unknown) => void;
}

/**
 * One job under one leader. The next due time in its record advances only when a run ends, so the next leader finds a missed or
 * interrupted run still due.
 */
export class ScheduledJob {
  readonly #job: Job;
  readonly #deps: ScheduledJobDeps;
  readonly #schedule: Schedule;
  #record: JobRecord;
  #running: Promise<void> | undefined;
  #retry: Timer | undefined;
  #isReady = false;

  constructor(job: Job, deps: ScheduledJobDeps) {
    this.#job = job;
    this.#deps = deps;
    this.#schedule = deps.schedule(job.schedule);
    this.#record = { schedule: job.schedule, nextDueMs: this.#schedule.nextMs() };
  }

  /** Takes over from the previous leader. Rejects with FENCED, or with the coordinator's error if the signal has aborted. */
  async begin(): Promise<void> {
    const { coordinator, clock, signal, counters } = this.#deps;
    const found = jobRecordIn(await this.#retrying(() => coordinator.get(jobKey(this.#job.name), { signal })));
    // If the schedule changed, ignore the old due time.
    if (found?.schedule === this.#job.schedule) this.#record = found;
    else await this.#save({ ...(found?.last && { last: found.last }), ...this.#record });
    if (signal.aborted) return;
    this.#isReady = true;
    this.#schedule.start(() => this.#due());
    this.#retryIfFailed();
    if (this.#record.nextDueMs > clock.wallMs()) return;
    counters.madeUp++;
    this.#due();
  }

  /** Resolves once the current run has ended. */
  async stop(): Promise<void> {
    this.#schedule.stop();
    await this.#running;
    this.#retry?.cancel();
  }

  get name(): string {
    return this.#job.name;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Why the job is unhealthy, if it is. */
  get fault(): string | undefined {
    const { failures = 0, last } = this.#record;
    if (failures < FAILURES_MAX) return undefined;
    return `The job ${this.name} has failed ${failures} times in a row: ${last?.detail}`;
  }

  /** Starts the job now, regardless of its schedule. Throws JOB_RUNNING if it is already running. */
  runNow(): { startedAtMs: number } {
    if (this.#running !== undefined) throw new LatticeError('JOB_RUNNING', `${this.name} is running.`);
    return this.#start(true);
  }

  #due(): void {
    const { clock, counters, signal } = this.#deps;
    const { nextDueMs } = this.#record;
    // Skip a job that is not due yet, unless its saved due time is later than the schedule's next: a fast clock wrote that one.
    const isToCome = clock.wallMs() + EARLY_MS < nextDueMs && nextDueMs <= this.#schedule.nextMs();
    if (signal.aborted || isToCome) return;
    if (this.#running !== undefined) {
      counters.overlapped++;
      return;
    }
    this.#start(false);
  }

  #start(isAskedFor: boolean): { startedAtMs: number } {
    const startedAtMs = Math.round(this.#deps.clock.wallMs());
    this.#retry?.cancel();
    this.#running = this.#run(startedAtMs, isAskedFor).finally(() => {
      this.#running = undefined;
      this.#retryIfFailed();
    });
    return { startedAtMs };
  }

  /**
   * Retries a failed job ahead of its schedule. A daily job would otherwise take days to be reported unhealthy, and a day to
   * recover.
   */
  #retryIfFailed(): void {
    const { clock, signal } = this.#deps;
    const { failures, last } = this.#record;
    if (!failures || signal.aborted) return;
    this.#retry = clock.setTimer(Math.max(RETRY_MS, RETRY_DURATIONS * (last?.durationMs ?? 0)), () => {
      if (!signal.aborted) this.#start(false);
    });
  }

  /** Runs the job once and saves the outcome in its replicated record. Never rejects. */
  async #run(startedAtMs: number, isAskedFor: boolean): Promise<void> {
    const { clock, fence, signal, counters, gateway, onFenced } = this.#deps;
    const { name } = this.#job;
    const log = this.#deps.log.child({ job: name, fencingToken: fence.token });
    const began = clock.monotonicMs();
    const start = { startedAtMs, gateway, fencingToken: fence.token };
    try {
      await this.#save({ ...this.#record, running: start });
      const end = await this.#runWithProgress({ fence, signal, log, isAskedFor }, start).then(
        (detail) => ({ outcome: 'succeeded' as const, detail }),
        (error: unknown) => ({ outcome: 'failed' as const, detail: messageOf(error), code: codeOf(error) }),
      );
      if (end.outcome === 'failed' && signal.aborted) {
        counters.cutShort++;
        return;
      }
      counters[end.outcome]++;
      if (end.outcome === 'failed') log.error({ code: end.code, reason: end.detail }, 'job failed');
      const detail = end.detail?.slice(0, DETAIL_LENGTH_MAX);
      const durationMs = Math.round(clock.monotonicMs() - began);
      const last = { ...start, durationMs, outcome: end.outcome, ...(detail === undefined ? {} : { detail }) };
      const failures = end.outcome === 'failed' && { failures: (this.#record.failures ?? 0) + 1 };
      await this.#save({ schedule: this.#job.schedule, nextDueMs: this.#schedule.nextMs(), last, ...failures });
    } catch (error) {
      if (codeOf(error) === 'FENCED') {
        counters.fenced++;
        onFenced(error);
      } else if (!signal.aborted) {
        log.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to save a job result');
      }
    }
  }

  async #runWithProgress(context: JobContext, start: NonNullable<JobRecord['running']>): Promise<string | undefined> {
    let running = start;
    let saving: Promise<void> | undefined;
    const timer = new OnDemandTimer(this.#deps.clock, PROGRESS_MS, () => {
      // Ignores a failure to save progress. A lasting fault is reported when the run's result is saved.
      saving = this.#save({ ...this.#record, running }).catch(() => {});
      return saving;
    });
    const progress = (done: number, total: number, what: string): void => {
      running = { ...start, progress: { done, total, what } };
      timer.arm();
    };
    try {
      return await this.#job.run({ ...context, progress });
    } finally {
      timer.cancel();
      await saving;
    }
  }

  async #save(record: JobRecord): Promise<void> {
    const { coordinator, fence } = this.#deps;
    const put = { op: 'put' as const, key: jobKey(this.#job.name), value: JSON.stringify(record) };
    await this.#retrying(() => fencedTransaction(coordinator, fence, [put]));
    this.#record = record;
  }

  #retrying<T>(call: () => Promise<T>): Promise<T> {
    return retrying(this.#deps, this.#deps.signal, call);
  }
}
