import { codeOf } from '../base/errors/index.ts';
import type { Random } from '../base/random/index.ts';
import { backoffMs, type Clock, delay } from '../base/time/index.ts';

/** Retry delay: doubles from firstMs to lastMs, and half of each delay is random jitter. */
export const RETRY_BACKOFF = { firstMs: 50, lastMs: 2_000 } as const;

export interface RecipeDeps {
  clock: Clock;
  random: Pick<Random, 'next'>;
}

export function isTransient(error: unknown): boolean {
  const code = codeOf(error);
  return code === 'COORDINATION_UNAVAILABLE' || code === 'COORDINATION_TIMEOUT' || code === 'AUTH_THROTTLED';
}

/**
 * Retries an idempotent call while the coordinator is unreachable or times out. Rejects with any other error, or with the last
 * one when the signal aborts.
 */
export async function retrying<T>(deps: RecipeDeps, signal: AbortSignal, call: () => Promise<T>): Promise<T> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await call();
    } catch (error) {
      if (!isTransient(error) || signal.aborted) throw error;
      await delay(deps.clock, backoffMs(attempt, deps.random, RETRY_BACKOFF), signal);
      if (signal.aborted) throw error;
    }
  }
}
