import { setTimeout as sleep } from 'node:timers/promises';
import { TestClock } from './in-process/clock.ts';

const TIMEOUT_MS = 60_000;
/** A TestClock does not wait for other processes or real timers, so the default timeout also allows this much real time. */
const REAL_MS_MIN = 20_000;
/** The longer a wait lasts, the less often it polls, up to this interval. */
const BACKOFF_MS_MAX = 500;

/** Polls until the check passes, and throws its last failure after the timeout. It advances a TestClock instead of waiting. */
export async function eventually<T>(check: () => T | Promise<T>, timeoutMs = TIMEOUT_MS, intervalMs = 25): Promise<T> {
  const clock = TestClock.current;
  const nowMs = (): number => clock?.monotonicMs() ?? performance.now();
  const realEndMs = performance.now() + (timeoutMs === TIMEOUT_MS ? REAL_MS_MIN : 0);
  for (const startMs = nowMs(); ;) {
    try {
      return await check();
    } catch (error) {
      const waitedMs = nowMs() - startMs;
      const isLate = waitedMs > timeoutMs;
      if ((isLate && performance.now() > realEndMs) || TestClock.current !== clock) throw error;
      const pauseMs = Math.max(intervalMs, Math.min(BACKOFF_MS_MAX, Math.round(waitedMs / 10)));
      await (clock && !isLate ? clock.advance(pauseMs) : sleep(pauseMs));
    }
  }
}
