import { setTimeout as sleep } from 'node:timers/promises';
import { TestClock } from './in-process/clock.ts';

/** The longer a wait lasts, the less often it polls, up to this interval. */
const BACKOFF_MS_MAX = 500;

/** Polls until the check passes, and throws its last failure after the timeout. It advances a TestClock instead of waiting. */
export async function eventually<T>(check: () => T | Promise<T>, timeoutMs = 60_000, intervalMs = 25): Promise<T> {
  const clock = TestClock.current;
  const nowMs = (): number => clock?.monotonicMs() ?? performance.now();
  for (const startMs = nowMs(); ; ) {
    try {
      return await check();
    } catch (error) {
      const waitedMs = nowMs() - startMs;
      if (waitedMs > timeoutMs || TestClock.current !== clock) throw error;
      const pauseMs = Math.max(intervalMs, Math.min(BACKOFF_MS_MAX, Math.round(waitedMs / 10)));
      await (clock?.advance(pauseMs) ?? sleep(pauseMs));
    }
  }
}
