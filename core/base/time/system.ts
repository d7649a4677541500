import { type Clock, COARSE_GRID_MS, type Timer } from './clock.ts';

const NS_PER_MS = 1_000_000;
const MS_PER_S = 1_000;
/** Node treats a longer timeout as 1 ms. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;
/** How many samples machineOffsetMs takes; the first few are slow, until the JIT has warmed up. */
const READINGS = 32;

/**
 * The offset from performance.now(), which starts at 0 in each thread, to the machine-wide process.hrtime(). Uses the fastest
 * sample, which was least likely interrupted.
 */
function machineOffsetMs(): number {
  let offsetMs = 0;
  let tightestMs = Number.POSITIVE_INFINITY;
  for (let reading = 0; reading < READINGS; reading++) {
    const beforeMs = performance.now();
    const [seconds, nanoseconds] = process.hrtime();
    const afterMs = performance.now();
    if (afterMs - beforeMs >= tightestMs) continue;
    tightestMs = afterMs - beforeMs;
    offsetMs = seconds * MS_PER_S + nanoseconds / NS_PER_MS - (beforeMs + afterMs) / 2;
  }
  return offsetMs;
}

/** A browser has no `process`. */
const OFFSET_MS = typeof globalThis.process?.hrtime === 'function' ? machineOffsetMs() : 0;

/**
 * Shifts a delay by up to half of COARSE_GRID_MS, so that it ends on or nearer to a multiple of COARSE_GRID_MS (of a second, for a delay of
 * whole seconds), and timers share wakeups. A delay that is not itself such a multiple is unchanged.
 */
export function onGridMs(delayMs: number, nowMs: number): number {
  if (delayMs <= 0 || delayMs % COARSE_GRID_MS !== 0) return delayMs;
  const gridMs = delayMs % MS_PER_S === 0 ? MS_PER_S : COARSE_GRID_MS;
  const shiftMsMax = COARSE_GRID_MS / 2;
  const alignedMs = Math.floor((nowMs + delayMs + shiftMsMax) / gridMs) * gridMs - Math.floor(nowMs);
  return Math.max(alignedMs, delayMs - shiftMsMax);
}

/**
 * Timers that tolerate a shifted delay, grouped by due time so that each group shares one Node.js timeout. Separate timeouts would cause
 * several wakeups, since Node.js schedules each duration separately.
 */
const coarseTimers = new Map<number, { calls: Set<() => void>; handle: NodeJS.Timeout }>();

function setCoarseTimer(delayMs: number, callback: () => void): Timer {
  const nowMs = systemClock.monotonicMs();
  const waitMs = onGridMs(delayMs, nowMs);
  const dueMs = Math.floor(nowMs) + waitMs;
  const fire = (): void => {
    coarseTimers.delete(dueMs);
    for (const each of due.calls) each();
  };
  const due = coarseTimers.get(dueMs) ?? { calls: new Set(), handle: setTimeout(fire, waitMs) };
  const call = (): void => callback();
  coarseTimers.set(dueMs, due);
  due.calls.add(call);
  return {
    cancel() {
      if (!due.calls.delete(call) || due.calls.size > 0 || coarseTimers.get(dueMs) !== due) return;
      clearTimeout(due.handle);
      coarseTimers.delete(dueMs);
    },
  };
}

/**
 * The only file in core/ that may use Date, performance and timers.
 *
 * `monotonicMs` is CLOCK_MONOTONIC since boot, to about a microsecond, so it is comparable across a machine's threads and
 * processes. That does not hold under faketime, or across a virtual machine's migration.
 */
export const systemClock: Clock = {
  monotonicMs: () => performance.now() + OFFSET_MS,
  wallMs: () => Date.now(),
  setTimer(delayMs, callback, precision) {
    if (delayMs > TIMEOUT_MS_MAX) {
      let timer = systemClock.setTimer(TIMEOUT_MS_MAX, () => {
        timer = systemClock.setTimer(delayMs - TIMEOUT_MS_MAX, callback);
      });
      return { cancel: () => timer.cancel() };
    }
    if (precision === 'coarse') return setCoarseTimer(delayMs, callback);
    const handle = setTimeout(callback, delayMs);
    return { cancel: () => clearTimeout(handle) };
  },
};
