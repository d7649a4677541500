import { LatticeError, messageOf } from '../../../../../core/base/errors/index.ts';
import type { Random } from '../../../../../core/base/random/index.ts';
import { backoffMs, type Clock, delay } from '../../../../../core/base/time/index.ts';
import type { CallOptions } from '../../../../../core/coordination/types.ts';
import { faultOf } from './faults.ts';

const TIMEOUT_MS_DEFAULT = 5_000;
/** Retry delay: doubles from firstMs to lastMs, and half of each delay is random jitter. */
export const RETRY_BACKOFF = { firstMs: 20, lastMs: 1_000 } as const;

export interface CallerDeps {
  clock: Clock;
  random: Random;
}

/**
 * Makes calls with a deadline and retries them when that is safe. etcd3's own retries are off, because they would repeat a write
 * that was applied before the connection broke.
 */
export class Caller {
  readonly #deps: CallerDeps;
  readonly #closed = new AbortController();

  constructor(deps: CallerDeps) {
    this.#deps = deps;
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  close(): void {
    this.#closed.abort();
  }

  read<T>(what: string, options: CallOptions, call: (deadlineWallMs: number) => Promise<T>): Promise<T> {
    return this.#call(what, false, options, call);
  }

  write<T>(what: string, options: CallOptions, call: (deadlineWallMs: number) => Promise<T>): Promise<T> {
    return this.#call(what, true, options, call);
  }

  async #call<T>(
    what: string,
    isWrite: boolean,
    { timeoutMs = TIMEOUT_MS_DEFAULT, signal }: CallOptions,
    call: (deadlineWallMs: number) => Promise<T>,
  ): Promise<T> {
    if (this.closed.aborted) throw closedError(what);
    const { clock } = this.#deps;
    const ended = new AbortController();
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    let isInFlight = false;
    // Why the previous attempt failed. It is appended to a timeout's message, which would otherwise hide the real cause.
    let earlier = '';
    const attempts = async (): Promise<T> => {
      for (let attempt = 0; ; attempt++) {
        try {
          isInFlight = true;
          return await call(clock.wallMs() + Math.max(1, deadlineMs - clock.monotonicMs()));
        } catch (cause) {
          isInFlight = false;
          const { error, isRetrySafe } = faultOf(cause, what, isWrite);
          if (error.code === 'COORDINATION_TIMEOUT') error.message += earlier;
          earlier = ` An earlier attempt failed: ${messageOf(cause)}`;
          const waitMs = backoffMs(attempt, this.#deps.random, RETRY_BACKOFF);
          if (!isRetrySafe || clock.monotonicMs() + waitMs >= deadlineMs) throw error;
          await delay(clock, waitMs, ended.signal);
          if (ended.signal.aborted) throw error;
        }
      }
    };
    const abandoned = Promise.withResolvers<never>();
    const giveUp = (why: string): void =>
      abandoned.reject(
        new LatticeError(isInFlight ? 'COORDINATION_TIMEOUT' : 'COORDINATION_UNAVAILABLE', `${what}: ${why}`),
      );
    const onAbort = (): void => giveUp('the call was cancelled.');
    const onClosed = (): void => giveUp('the client was closed.');
    const timer = clock.setTimer(timeoutMs, () => giveUp(`no response within ${timeoutMs} ms.${earlier}`));
    signal?.addEventListener('abort', onAbort, { once: true });
    this.closed.addEventListener('abort', onClosed, { once: true });
    if (signal?.aborted) onAbort();
    try {
      // etcd3 cannot cancel a call, so an abandoned one runs to its deadline; race() handles its rejection.
      return await Promise.race(signal?.aborted ? [abandoned.promise] : [abandoned.promise, attempts()]);
    } finally {
      timer.cancel();
      ended.abort();
      signal?.removeEventListener('abort', onAbort);
      this.closed.removeEventListener('abort', onClosed);
    }
  }
}

export function closedError(what: string): LatticeError {
  return new LatticeError('COORDINATION_UNAVAILABLE', `${what}: the client is closed.`);
}
