import { setTimeout as sleep } from 'node:timers/promises';

const PAUSE_MS_MAX = 2_000;

/**
 * Like `eventually`, for a check that starts a process or scans a store. It pauses twice as long as the failed attempt took, which
 * leaves the CPU to the work that it waits for. It can miss a state that lasts only seconds.
 */
export async function patiently<T>(check: () => T | Promise<T>, timeoutMs = 60_000, pauseMsMin = 200): Promise<T> {
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    const startMs = performance.now();
    try {
      return await check();
    } catch (error) {
      if (performance.now() > deadlineMs) throw error;
      await sleep(Math.max(pauseMsMin, Math.min(PAUSE_MS_MAX, 2 * (performance.now() - startMs))));
    }
  }
}
