import type { Clock } from '../../../core/base/time/index.ts';

/** Resolution of Clock.wallMs, which returns whole milliseconds. */
const WALL_RESOLUTION_MS = 1;
const WIDTH_MS_ENOUGH = 0.005;
/** Time limit for sampling the wall clock; long enough to see it advance by one millisecond. */
const SEARCH_MS_MAX = 3;
const READINGS_MAX = 100_000;

export interface WallReading {
  atMonotonicMs: number;
  /** The wall clock at atMonotonicMs, accurate to uncertaintyMs. */
  utcMs: number;
  uncertaintyMs: number;
}

/**
 * Measures the wall clock against the monotonic clock to a few µs. Each wall reading is bracketed by two monotonic readings,
 * which bounds their difference; the bounds become tight once the wall clock ticks. Blocks for about 1 ms. Undefined if the
 * readings conflict because the wall clock was set meanwhile.
 */
export function readWallClock(clock: Clock): WallReading | undefined {
  let lowMs = -Infinity;
  let highMs = Infinity;
  const startMs = clock.monotonicMs();
  let beforeMs = startMs;
  for (let reading = 0; reading < READINGS_MAX; reading++) {
    const wallMs = clock.wallMs();
    const afterMs = clock.monotonicMs();
    lowMs = Math.max(lowMs, wallMs - afterMs);
    highMs = Math.min(highMs, wallMs + WALL_RESOLUTION_MS - beforeMs);
    if (highMs - lowMs <= WIDTH_MS_ENOUGH || afterMs - startMs >= SEARCH_MS_MAX) break;
    beforeMs = afterMs;
  }
  if (lowMs - highMs > WIDTH_MS_ENOUGH) return undefined;
  const atMonotonicMs = clock.monotonicMs();
  const uncertaintyMs = Math.max(WIDTH_MS_ENOUGH, (highMs - lowMs) / 2);
  return { atMonotonicMs, utcMs: atMonotonicMs + (lowMs + highMs) / 2, uncertaintyMs };
}
