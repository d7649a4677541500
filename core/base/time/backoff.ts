import type { Random } from '../random/index.ts';

/** The first and longest delays between connect attempts. */
export const BACKOFF: BackoffBounds = { firstMs: 250, lastMs: 10_000 };

export interface BackoffBounds {
  readonly firstMs: number;
  readonly lastMs: number;
}

/**
 * Exponential backoff with equal jitter (M. Brooker, "Exponential Backoff And Jitter", 2015), so that a fleet does not reconnect
 * all at once. `attempt` is 0 after the first failure.
 */
export function backoffMs(attempt: number, random: Pick<Random, 'next'>, { firstMs, lastMs } = BACKOFF): number {
  const ceilingMs = Math.min(lastMs, firstMs * 2 ** Math.min(attempt, 16));
  return ceilingMs / 2 + random.next() * (ceilingMs / 2);
}
