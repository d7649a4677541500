import { z } from 'zod';
import type { Clock, Timer } from '../../core/base/time/index.ts';
import { PPM } from '../../core/device/clock-sync/mesh-time/index.ts';

export const clockFaultSchema = z.strictObject({
  offsetMs: z.number().min(-1e12).max(1e12).default(0).describe('Initial wall clock offset; positive is ahead.'),
  ppm: z.number().min(-300).max(300).default(0).describe('Drift; positive is fast. Crystals stay within 100.'),
  jumps: z
    .array(
      z.strictObject({
        atS: z.number().min(0).describe('Time since the start.'),
        byMs: z.number().min(-1e12).max(1e12).describe('Step size; positive is forward.'),
      }),
    )
    .max(100)
    .optional()
    .describe('Steps of the wall clock.'),
});
export type ClockFault = z.infer<typeof clockFaultSchema>;

export function aheadMs({ offsetMs, ppm, jumps = [] }: ClockFault, elapsedMs: number): number {
  const jumpedMs = jumps.reduce((sum, { atS, byMs }) => (atS * 1_000 <= elapsedMs ? sum + byMs : sum), 0);
  return offsetMs + jumpedMs + elapsedMs * ppm * PPM;
}

/** A clock with offset, drift and jumps. Timers still run on true time; the difference is negligible. */
export class FaultyClock implements Clock {
  readonly #clock: Clock;
  readonly #fault: ClockFault;
  #startedMs: number;

  constructor(clock: Clock, fault: ClockFault) {
    this.#clock = clock;
    this.#fault = fault;
    this.#startedMs = clock.monotonicMs();
  }

  /** Restarts the fault's timeline from now. */
  start(): void {
    this.#startedMs = this.#clock.monotonicMs();
  }

  monotonicMs(): number {
    const elapsedMs = this.#elapsedMs();
    return this.#startedMs + elapsedMs * (1 + this.#fault.ppm * PPM);
  }

  wallMs(): number {
    return this.#clock.wallMs() + aheadMs(this.#fault, this.#elapsedMs());
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    return this.#clock.setTimer(delayMs, callback);
  }

  #elapsedMs(): number {
    return this.#clock.monotonicMs() - this.#startedMs;
  }
}
