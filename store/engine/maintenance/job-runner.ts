import { Worker } from 'node:worker_threads';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { serial } from '../../../core/base/structures/index.ts';
import type { Clock, Timer } from '../../../core/base/time/index.ts';
import type { Job, JobResult } from './jobs.ts';
import type { Answer } from './thread.ts';

export interface JobRunner {
  /** Runs jobs one at a time, in order. A job that rejects has no effect. */
  run(job: Job): Promise<JobResult>;
  /** Waits for queued jobs to finish. */
  close(): Promise<void>;
  /** Stops at once and rejects the running job. This is safe because a job commits only at its end. */
  abandon(): Promise<void>;
}

const THREAD = new URL('thread.ts', import.meta.url);
/** A worker thread exits after being idle this long, to free its 10 MB or so. */
const IDLE_MS = 10_000;

export class JobThread implements JobRunner {
  readonly #clock: Clock;
  readonly #queue = serial();
  #worker: Worker | undefined;
  #idle: Timer | undefined;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  run(job: Job): Promise<JobResult> {
    return this.#queue(() => this.#do(job));
  }

  async close(): Promise<void> {
    await this.#queue.idle();
    await this.abandon();
  }

  async abandon(): Promise<void> {
    this.#isClosed = true;
    this.#idle?.cancel();
    await this.#worker?.terminate();
    this.#worker = undefined;
  }

  #do(job: Job): Promise<JobResult> {
    if (this.#isClosed) return Promise.reject(new LatticeError('LOG_CLOSED', 'The store is closed.'));
    this.#idle?.cancel();
    this.#worker ??= new Worker(THREAD);
    const worker = this.#worker;
    return new Promise<JobResult>((resolve, reject) => {
      const answered = (answer: Answer): void => {
        worker.off('error', failed).off('exit', ended);
        this.#rest(worker);
        if ('result' in answer) resolve(answer.result);
        else reject(failureOf(answer.failure));
      };
      // The next job replaces a crashed thread (out of memory, say).
      const failed = (error: Error): void => {
        worker.off('message', answered).off('exit', ended);
        this.#worker = undefined;
        reject(error);
      };
      const ended = (code: number): void => failed(new Error(`the worker thread exited with code ${code}`));
      worker.once('message', answered).once('error', failed).once('exit', ended);
      worker.postMessage(job);
    });
  }

  #rest(worker: Worker): void {
    this.#idle = this.#clock.setTimer(IDLE_MS, () => {
      if (this.#worker === worker) this.#worker = undefined;
      // The thread is idle, so there is nothing to await.
      worker.terminate().catch(() => {});
    });
  }
}

function failureOf({ errno, message }: { errno: string | undefined; message: string }): LatticeError {
  const isFull = errno === 'ENOSPC' || errno === 'EDQUOT' || /database or disk is full/.test(message);
  return new LatticeError(isFull ? 'DISK_FULL' : 'DISK_FAILED', `The store could not write: ${message}.`);
}
