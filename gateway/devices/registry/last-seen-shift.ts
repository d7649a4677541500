import { type Clock, type ClockStep, delay, type TimeTrust } from '../../../core/base/time/index.ts';

/** Smaller clock steps are ignored, since shifting costs a write for every device. */
const STEP_MS_MIN = 60_000;
/** Within this time of a gateway's step, the brokers and the other gateways have stepped too. */
export const STEP_SPREAD_MS = 7_000;

interface Seen {
  lastSeenMs: number | undefined;
}

export interface LastSeenShiftOptions<T extends Seen> {
  trust: Pick<TimeTrust, 'onStep'>;
  clock: Clock;
  entries: () => Iterable<T>;
  onShifted: (entry: T) => void;
  signal: AbortSignal;
}

/** Shifts last-seen times with each step of mesh time, so that silence durations are preserved. */
export function shiftLastSeenOnSteps<T extends Seen>(options: LastSeenShiftOptions<T>): void {
  const stop = options.trust.onStep((step) => {
    if (step.cause !== 'suspend' && Math.abs(step.byMs) >= STEP_MS_MIN) void shift(step, options);
  });
  options.signal.addEventListener('abort', stop, { once: true });
}

async function shift<T extends Seen>({ byMs, toMs }: ClockStep, options: LastSeenShiftOptions<T>): Promise<void> {
  const { clock, entries, onShifted, signal } = options;
  const before = new Map([...entries()].map((entry) => [entry, entry.lastSeenMs]));
  await delay(clock, STEP_SPREAD_MS, signal);
  if (signal.aborted) return;
  for (const entry of entries()) {
    const { lastSeenMs } = entry;
    if (lastSeenMs === undefined) continue;
    const isNear = (ms: number): boolean => Math.abs(lastSeenMs - ms) <= 2 * STEP_SPREAD_MS;
    const isByOldClock = isNear(toMs - byMs) || (lastSeenMs === before.get(entry) && !isNear(toMs));
    if (!isByOldClock) continue;
    entry.lastSeenMs = lastSeenMs + byMs;
    onShifted(entry);
  }
}
