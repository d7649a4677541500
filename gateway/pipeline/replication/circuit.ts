import { codeOf, type ErrorCode, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import { RetryLaterError } from '../../../core/clients/store-client/index.ts';

export interface CircuitOptions {
  clock: Clock;
  random: Random;
  backoffMsMin: number;
  backoffMsMax: number;
  onState: (isUp: boolean, error: unknown) => void;
}

export interface Fault {
  code: ErrorCode;
  reason: string;
}

/**
 * A circuit breaker (Nygard 2007) for one store. While the store is down, one request at a time probes it, with exponential
 * backoff and full jitter (Brooker 2015) so that gateways do not retry in step.
 */
export class Circuit {
  readonly #options: CircuitOptions;
  #failures = 0;
  #retryMs = 0;
  /** The earliest next request, from the store's `Retry-After` header. It applies even if a request in flight succeeds. */
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #fault: Fault | undefined;
  #isProbing = false;
  #wake: (() => void)[] = [];
  retries = 0;

  constructor(options: CircuitOptions) {
    this.#options = options;
  }

  get isUp(): boolean {
    return this.#failures === 0;
  }

  get fault(): Fault | undefined {
    return this.#fault;
  }

  /** Retries until it succeeds. Resolves with undefined if the signal aborts first. */
  async run<T>(attempt: () => Promise<T>, signal: AbortSignal): Promise<T | undefined> {
    while (await this.#enter(signal)) {
      try {
        const result = await attempt();
        this.#succeeded();
        return result;
      } catch (error) {
        if (signal.aborted) return undefined;
        this.#failed(error);
      }
    }
    return undefined;
  }

  /** Resolves with true when a request may be tried, with false when the signal aborts. */
  async #enter(signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#options;
    while (!signal.aborted) {
      const waitMs = (this.isUp ? this.#notBeforeMs : this.#retryMs) - clock.monotonicMs();
      if (waitMs <= 0 && this.isUp) return true;
      if (waitMs <= 0 && !this.#isProbing) {
        this.#isProbing = true;
        return true;
      }
      if (waitMs > 0) await delay(clock, waitMs, signal);
      else await this.#decided(signal);
    }
    return false;
  }

  #decided(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        signal.removeEventListener('abort', wake);
        resolve();
      };
      signal.addEventListener('abort', wake, { once: true });
      this.#wake.push(wake);
    });
  }

  #succeeded(): void {
    const wasUp = this.isUp;
    this.#failures = 0;
    this.#fault = undefined;
    this.#isProbing = false;
    for (const wake of this.#wake.splice(0)) wake();
    if (!wasUp) this.#options.onState(true, undefined);
  }

  #failed(error: unknown): void {
    const { clock, random, backoffMsMin, backoffMsMax, onState } = this.#options;
    const wasUp = this.isUp;
    this.retries++;
    this.#isProbing = false;
    const ceilingMs = Math.min(backoffMsMax, backoffMsMin * 2 ** Math.min(this.#failures, 16));
    this.#failures++;
    this.#fault = { code: codeOf(error), reason: messageOf(error) };
    const nowMs = clock.monotonicMs();
    if (error instanceof RetryLaterError) this.#notBeforeMs = Math.max(this.#notBeforeMs, nowMs + error.retryAfterMs);
    this.#retryMs =
      Math.max(nowMs, this.#notBeforeMs) + backoffMsMin / 2 + random.next() * (ceilingMs - backoffMsMin / 2);
    for (const wake of this.#wake.splice(0)) wake();
    if (wasUp) onState(false, error);
  }
}
