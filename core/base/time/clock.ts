/**
 * Injectable time and timers. Use monotonic time for durations and deadlines, and wall time only for timestamps, since the wall
 * clock can be set.
 */
export interface Clock {
  /** From an arbitrary origin; never goes backwards. */
  monotonicMs(): number;
  /** Unix ms; may jump. */
  wallMs(): number;
  /** Calls back once after delayMs of monotonic time. */
  setTimer(delayMs: number, callback: () => void, precision?: 'coarse'): Timer;
}

/**
 * A coarse timer whose delay is a multiple of this may fire up to half of it early or late, so that periodic work shares its
 * wakeups, as with Linux's round_jiffies(). A delay of whole seconds moves towards a whole second. A loop of such timers reaches
 * the grid within a few rounds, and then keeps its period. Never use one for a timeout or a lease.
 */
export const COARSE_GRID_MS = 500;

const SETTLED = Promise.resolve();

export interface Timer {
  /** Idempotent, and safe after the timer has fired. */
  cancel(): void;
}

/** Resolves after delayMs on the given clock, or at once when the signal aborts. */
export function delay(clock: Clock, delayMs: number, signal?: AbortSignal, precision?: 'coarse'): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) {
      resolve();
      return;
    }
    const finish = (): void => {
      timer.cancel();
      signal?.removeEventListener('abort', finish);
      resolve();
    };
    const timer = clock.setTimer(delayMs, finish, precision);
    signal?.addEventListener('abort', finish, { once: true });
  });
}

/** Calls back intervalMs after the previous call ends, until cancelled. All timers but the first are coarse. */
export function repeat(clock: Clock, intervalMs: number, callback: () => void | Promise<void>): Timer {
  let cancelled = false;
  const rearm = (): void => {
    if (!cancelled) timer = clock.setTimer(intervalMs, fire, 'coarse');
  };
  const fire = (): void => {
    const work = callback();
    void (work === undefined ? SETTLED.then(rearm) : Promise.resolve(work).finally(rearm));
  };
  let timer = clock.setTimer(intervalMs, fire);
  return {
    cancel() {
      cancelled = true;
      timer.cancel();
    },
  };
}

/**
 * Calls back at each multiple of intervalMs on the wall clock. All of a site's machines then do their periodic work, such as publishing
 * health reports, at the same moment, so that one disk sync can cover the resulting writes.
 */
export function repeatAligned(clock: Clock, intervalMs: number, callback: () => void): Timer {
  // The margin keeps a timer that fires slightly early from firing twice.
  const marginMs = intervalMs / 10;
  const arm = (): Timer =>
    clock.setTimer(intervalMs + marginMs - ((clock.wallMs() + marginMs) % intervalMs), () => {
      timer = arm();
      callback();
    });
  let timer = arm();
  return { cancel: () => timer.cancel() };
}

/** Waits up to timeoutMs for the work, and rejects if it fails in that time. Leaves no timer running. */
export async function waitAtMost(clock: Clock, timeoutMs: number, work: unknown): Promise<void> {
  const over = new AbortController();
  try {
    await Promise.race([work, delay(clock, timeoutMs, over.signal)]);
  } finally {
    over.abort();
  }
}

/** Repeats `attempt` after each failure, until it succeeds or the signal aborts. */
export async function untilDone(
  clock: Clock,
  retryMs: number,
  attempt: () => unknown,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      return void (await attempt());
    } catch {
      await delay(clock, retryMs, signal);
    }
  }
}

export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}
