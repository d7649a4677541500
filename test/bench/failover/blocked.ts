import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';

/**
 * Blocks the event loop half of the time, for random durations, until the signal aborts. It sleeps rather than spins, so that
 * members sharing a core do not slow each other.
 */
export async function blockHalfOfTheTime(
  { msMin, msMax }: { msMin: number; msMax: number },
  { clock, random, signal }: { clock: Clock; random: Random; signal: AbortSignal },
): Promise<void> {
  const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const draw = (): number => msMin + random.next() * (msMax - msMin);
  while (!signal.aborted) {
    Atomics.wait(cell, 0, 0, draw());
    await delay(clock, draw(), signal);
  }
}
