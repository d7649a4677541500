import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';

/** The minimum pause between two loads, so that a flood of requests, which may be unauthenticated, cannot overload the gateways. */
const REFRESH_MS = 1_000;
/**
 * If the previous load ended less than `pauseMs` ago, a caller waits at most `waitMs` for the new load, and then goes on with the data that
 * it has. After a longer pause that data is too old, so the caller waits for the load to finish.
 */
const SLOW_READ = { waitMs: 1_000, pauseMs: 15_000 };

/** Shares one `load` among its callers, and ignores its failure. */
export function throttled(clock: Clock, load: () => Promise<unknown>): () => Promise<void> {
  let endedMs = Number.NEGATIVE_INFINITY;
  let running: Promise<void> | undefined;
  const end = (): void => {
    [running, endedMs] = [undefined, clock.monotonicMs()];
  };
  return async () => {
    const ageMs = clock.monotonicMs() - endedMs;
    if (ageMs < REFRESH_MS) return;
    running ??= load().then(end, end);
    await (ageMs < SLOW_READ.pauseMs ? waitAtMost(clock, SLOW_READ.waitMs, running) : running);
  };
}
