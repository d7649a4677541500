/**
 * The two clocks of a process, and its timers, behind one interface.
 *
 * Monotonic time is for durations and deadlines; wall time is for stamps. They are never mixed: a difference of two
 * wall stamps is not a duration, since somebody may set the clock in between.
 */
export interface Clock {
  /** Milliseconds since an arbitrary start; never goes backwards. For durations and timers. */
  monotonicMs(): number;
  /** Milliseconds since 1970-01-01 UTC, as the machine believes; may jump. For stamps. */
  wallMs(): number;
  /** Calls back once after delayMs of monotonic time. */
  setTimer(delayMs: number, callback: () => void, precision?: 'coarse'): Timer;
}

/**
 * A coarse timer whose delay is a multiple of this may fire up to half of it early or late, so that periodic work shares its
 * wakeups, as with Linux's round_jiffies(). A loop of such timers is shifted once, and then keeps its period. Never use one for
 * a timeout or a lease.
 */
export const COARSE_GRID_MS = 500;

export interface Timer {
  /** Stops the timer; safe after it has fired, and safe twice. */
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

/** Calls back every intervalMs, the next time counted from the end of the last call, until cancelled. All but the first are coarse. */
export function repeat(clock: Clock, intervalMs: number, callback: () => void | Promise<void>): Timer {
  let cancelled = false;
  const rearm = (): void => {
    if (!cancelled) timer = clock.setTimer(intervalMs, fire, 'coarse');
  };
  const fire = (): void => void Promise.resolve(callback()).finally(rearm);
  let timer = clock.setTimer(intervalMs, fire);
  return {
    cancel() {
      cancelled = true;
      timer.cancel();
    },
  };
}

/** Waits for the work, but no longer than timeoutMs, and leaves no timer behind. Rejects when the work does in that time. */
export async function waitAtMost(clock: Clock, timeoutMs: number, work: unknown): Promise<void> {
  const over = new AbortController();
  try {
    await Promise.race([work, delay(clock, timeoutMs, over.signal)]);
  } finally {
    over.abort();
  }
}

/** Resolves once the signal has aborted. */
export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}
