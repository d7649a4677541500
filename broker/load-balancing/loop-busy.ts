import { performance } from 'node:perf_hooks';

/** Shorter windows are too noisy, especially at startup. */
const WINDOW_MS_MIN = 1_000;

/**
 * Returns a meter of event loop utilization (0 to 1) since its previous call. Within WINDOW_MS_MIN it repeats its last value,
 * initially 0.
 */
export function loopBusyMeter(): () => number {
  let last = performance.eventLoopUtilization();
  let busy = 0;
  return () => {
    const now = performance.eventLoopUtilization();
    const { active, idle, utilization } = performance.eventLoopUtilization(now, last);
    if (active + idle < WINDOW_MS_MIN) return busy;
    last = now;
    busy = utilization;
    return busy;
  };
}
