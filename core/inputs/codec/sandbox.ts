import { createHash } from 'node:crypto';
import { cpuStopwatch, SyncWorker } from '../../base/process/sync-worker.ts';
import { Cache } from '../../base/structures/index.ts';
import type { Clock } from '../../base/time/index.ts';
import { countWork, WORK_PER_MS } from '../../protocol/index.ts';
import { CODEC_LIMITS, type Input, type Program, type Request, type Response } from './types.ts';

/**
 * Steps are counted alike on every gateway, but one step can be slow, as a search in a huge text is. So a call also has a time limit.
 * Loading has a longer one, since it includes starting the thread.
 */
const TIME_LIMIT_MS = { call: 1_000, load: 5_000 };
/**
 * Keeps a codec that loops from delaying other devices. A call that exceeds a limit puts its codec in debt for `factor` times its duration
 * beyond `freeMs`. In debt, a codec gets only `stepsMax` steps, which is enough for most messages. Beyond `debtMsMax`, it is not run.
 */
const PENALTY = { freeMs: 5, factor: 20, stepsMax: 20_000, debtMsMax: 10_000 };

/** Runs programs in a worker thread, one at a time, and blocks meanwhile. */
export class Sandbox {
  readonly #thread = new SyncWorker<Request, Response>(new URL('thread.ts', import.meta.url));
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #ids = new WeakMap<Program, string>();
  readonly #debtEndsMs = new Cache<string, number>(1_000);

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Loads a program. The response has an error if it is invalid. */
  load(program: Program): Response {
    return this.#call({ id: this.#idOf(program), program }, TIME_LIMIT_MS.load);
  }

  /** Trials, such as previews, have a debt of their own, so that they cannot pause a codec that is in use. */
  run(program: Program, input: Input, isTrial = false): Response {
    const id = this.#idOf(program);
    const debtor = isTrial ? `${id} trial` : id;
    const debtMs = Math.max(0, (this.#debtEndsMs.get(debtor) ?? 0) - this.#clock.monotonicMs());
    if (debtMs > PENALTY.debtMsMax)
      return { error: `${program.name} is paused, since earlier messages exceeded its limits` };
    const request = { id, input, stepsMax: debtMs > 0 ? PENALTY.stepsMax : CODEC_LIMITS.stepsMax };
    const stopwatch = cpuStopwatch();
    let loadMs = 0;
    let response = this.#call(request, TIME_LIMIT_MS.call);
    if (response.isUnknown) {
      const { error } = this.load(program);
      if (error === undefined) loadMs = stopwatch();
      response = error === undefined ? this.#call(request, TIME_LIMIT_MS.call) : { error, isOverrun: true };
    }
    const usedMs = stopwatch();
    countWork(Math.round(WORK_PER_MS * usedMs));
    if (!response.isOverrun) return response;
    const addedMs = PENALTY.factor * Math.max(0, usedMs - loadMs - PENALTY.freeMs);
    this.#debtEndsMs.set(debtor, this.#clock.monotonicMs() + debtMs + addedMs);
    return debtMs > 0 ? { error: `${response.error}, a lower limit since an earlier message exceeded one` } : response;
  }

  #call(request: Request, limitMs: number): Response {
    const response = this.#thread.call(request, limitMs) ?? { error: `it runs for over ${limitMs} ms`, isFatal: true };
    if (!response.isFatal) return response;
    this.#thread.stop();
    return { ...response, isOverrun: true };
  }

  #idOf(program: Program): string {
    if (!this.#ids.has(program))
      this.#ids.set(program, createHash('sha256').update(JSON.stringify(program)).digest('hex'));
    return this.#ids.get(program) as string;
  }
}
