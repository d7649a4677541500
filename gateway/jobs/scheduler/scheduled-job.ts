import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import type { FencingToken } from '../../../core/protocol/index.ts';
import type { Random } from '../../../core/random/index.ts';
import type { Clock, Timer } from '../../../core/time/index.ts';
import { type Coordinator, fencedTransaction, retrying } from '../../cluster/coordination/index.ts';
import { type JobRecord, jobKey, jobRecordIn } from './record.ts';
import type { Schedule } from './schedule.ts';
import type { Job, JobCounters } from './types.ts';

/** Clocks of gateways differ, and timers fire a little early: a time that is this far ahead has not come. */
const EARLY_MS = 500;
const DETAIL_LENGTH_MAX = 500;
/** So many failed runs in a row make a job unhealthy. */
const FAILURES_MAX = 3;
/** A failed job runs again after this time, whatever its schedule, or later if that would take over a tenth of the time. */
const RETRY_MS = 60_000;
const RETRY_DURATIONS = 10;

export interface ScheduledJobDeps {
  coordinator: Pick<Coordinator, 'get' | 'transaction'>;
  schedule: (expression: string) => Schedule;
  /** Name of this gateway. */
  gateway: string;
  clock: Clock;
  random: Random;
  log: Logger;
  fence: FencingToken;
  /** Aborts when this gateway leads no more. */
  signal: AbortSignal;
  counters: JobCounters;
  /** A later leader was there. */
  onFenced: (error: unknown) => void;
}

/**
 * One job under one leader. Its record says when it is due next, and moves on only when a run has ended: what a leader did
 * not come to, or did not end, the next one finds due.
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

  /** Takes over from the leader before. Rejects with FENCED, or as the coordinator does when the signal has aborted. */
  async begin(): Promise<void> {
    const { coordinator, clock, signal, counters } = this.#deps;
    const found = jobRecordIn(await this.#retrying(() => coordinator.get(jobKey(this.#job.name), { signal })));
    // Under another schedule nothing was missed, by whatever the old one said.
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

  /** Resolves when no run is under way any more. */
  async stop(): Promise<void> {
    this.#schedule.stop();
    await this.#running;
    this.#retry?.cancel();
  }

  get name(): string {
    return this.#job.name;
  }

  /** Whether it has been taken over from the leader before. */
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

  /** Throws JOB_RUNNING. */
  runNow(): { startedAtMs: number } {
    if (this.#running !== undefined) throw new LatticeError('JOB_RUNNING', `${this.name} is running.`);
    return this.#start(true);
  }

  #due(): void {
    const { clock, counters, signal } = this.#deps;
    const { nextDueMs } = this.#record;
    // Beyond the next time of all it was told by a clock that was wrong, and would be waited for as long as that one was ahead.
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

  /** A daily job would otherwise take days to become unhealthy, and a day to recover. */
  #retryIfFailed(): void {
    const { clock, signal } = this.#deps;
    const { failures, last } = this.#record;
    if (!failures || signal.aborted) return;
    this.#retry = clock.setTimer(Math.max(RETRY_MS, RETRY_DURATIONS * (last?.durationMs ?? 0)), () => {
      if (!signal.aborted) this.#start(false);
    });
  }

  /** Never rejects. */
  async #run(startedAtMs: number, isAskedFor: boolean): Promise<void> {
    const { clock, fence, signal, counters, gateway, onFenced } = this.#deps;
    const { name } = this.#job;
    const log = this.#deps.log.child({ job: name, fencingToken: fence.token });
    const began = clock.monotonicMs();
    const start = { startedAtMs, gateway, fencingToken: fence.token };
    try {
      await this.#save({ ...this.#record, running: start });
      const end = await this.#job.run({ fence, signal, log, isAskedFor }).then(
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
