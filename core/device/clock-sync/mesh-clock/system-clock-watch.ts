import { uptime } from 'node:os';
import { type Clock, repeat, type Timer } from '../../../base/time/index.ts';

const POLL_MS = 1_000;
/** Smaller jumps are ignored: the uptime has a resolution of 10 ms, and the process may be preempted between two clock reads. */
const JUMP_MS_MIN = 500;
const MS_PER_S = 1_000;

export interface SystemClockWatchOptions {
  clock: Clock;
  /** Time since the machine booted, including suspend. Default: the system's. */
  uptimeMs?: (() => number) | undefined;
  /** The machine slept for sleptMs, or the system clock was set, or both: it moved byMs against the monotonic clock. */
  onJump: (jump: { byMs: number; sleptMs: number }) => void;
}

/**
 * Detects that the system clock was set, and that the machine was suspended. Both move the system clock against CLOCK_MONOTONIC, but
 * only a suspend moves the uptime too (clock_gettime(2), CLOCK_BOOTTIME).
 */
export class SystemClockWatch {
  readonly #options: SystemClockWatchOptions;
  #wallAheadMs = 0;
  #uptimeAheadMs = 0;
  #pollTimer: Timer | undefined;

  constructor(options: SystemClockWatchOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock } = this.#options;
    this.#wallAheadMs = clock.wallMs() - clock.monotonicMs();
    this.#uptimeAheadMs = this.#readUptimeAheadMs();
    this.#pollTimer = repeat(clock, POLL_MS, () => this.look());
  }

  stop(): void {
    this.#pollTimer?.cancel();
    this.#pollTimer = undefined;
  }

  /**
   * The system time, but ignoring a clock jump until onJump has reported it, so that each timestamp is clearly before or after
   * the jump.
   */
  wallMs(): number {
    const { clock } = this.#options;
    const wallMs = clock.wallMs();
    const heldMs = clock.monotonicMs() + this.#wallAheadMs;
    return this.#pollTimer === undefined || Math.abs(wallMs - heldMs) < JUMP_MS_MIN ? wallMs : Math.floor(heldMs);
  }

  /** Reports a jump now rather than within a second. */
  look(): void {
    if (this.#pollTimer === undefined) return;
    const { clock, onJump } = this.#options;
    const wallAheadMs = clock.wallMs() - clock.monotonicMs();
    const uptimeAheadMs = this.#readUptimeAheadMs();
    const byMs = wallAheadMs - this.#wallAheadMs;
    const sleptMs = uptimeAheadMs - this.#uptimeAheadMs;
    this.#wallAheadMs = wallAheadMs;
    this.#uptimeAheadMs = uptimeAheadMs;
    if (sleptMs >= JUMP_MS_MIN) onJump({ byMs, sleptMs });
    else if (Math.abs(byMs) >= JUMP_MS_MIN) onJump({ byMs, sleptMs: 0 });
  }

  #readUptimeAheadMs(): number {
    const { clock, uptimeMs = () => uptime() * MS_PER_S } = this.#options;
    return uptimeMs() - clock.monotonicMs();
  }
}
