import { createHash } from 'node:crypto';
import { cpuStopwatch, SyncWorker } from '../../process/sync-worker.ts';
import { countWork } from '../../protocol/index.ts';
import { Cache } from '../../structures/index.ts';
import type { Clock } from '../../time/index.ts';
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
/** The cost of a call without its steps, in the units of `countWork`. */
const CALL_WORK = 2_000;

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

  run(program: Program, input: Input): Response {
    const id = this.#idOf(program);
    const debtMs = Math.max(0, (this.#debtEndsMs.get(id) ?? 0) - this.#clock.monotonicMs());
    if (debtMs > PENALTY.debtMsMax)
      return { error: `${program.name} is paused, since earlier messages exceeded its limits` };
    const request = { id, input, stepsMax: debtMs > 0 ? PENALTY.stepsMax : CODEC_LIMITS.stepsMax };
    let usedMs = cpuStopwatch();
    let response = this.#call(request, TIME_LIMIT_MS.call);
    if (response.isUnknown) response = { isOverrun: true, ...this.load(program) };
    if (response.isOverrun && response.error === undefined) {
      usedMs = cpuStopwatch();
      response = this.#call(request, TIME_LIMIT_MS.call);
    }
    countWork(CALL_WORK + (response.steps ?? 0) + (response.isOverrun ? CODEC_LIMITS.stepsMax : 0));
    if (!response.isOverrun) return response;
    const addedMs = PENALTY.factor * Math.max(0, usedMs() - PENALTY.freeMs);
    this.#debtEndsMs.set(id, this.#clock.monotonicMs() + debtMs + addedMs);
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
