import { ActiveFaults } from './active-faults.ts';

/** 2025-01-01, the start time of every simulation. */
const WALL_START_MS = 1_735_689_600_000;

/**
 * One machine's monotonic and wall clocks, which share an oscillator and so drift alike. Methods take true time, which simulated
 * programs never see.
 */
export class SimClock {
  #driftPpm = 0;
  /** Temporary extra drift. The largest active fault in each direction applies. */
  readonly #fast = new ActiveFaults();
  readonly #slow = new ActiveFaults();
  /** A true time and the clock readings at that time. */
  #anchorMs = 0;
  #monotonicAtAnchorMs = 0;
  #wallAtAnchorMs = WALL_START_MS;

  get driftPpm(): number {
    return this.#driftPpm + this.#fast.current - this.#slow.current;
  }

  monotonicMs(nowMs: number): number {
    return this.#monotonicAtAnchorMs + this.#passedMs(nowMs);
  }

  wallMs(nowMs: number): number {
    return this.#wallAtAnchorMs + this.#passedMs(nowMs);
  }

  /** Converts a duration on this clock to true time. */
  trueMs(clockMs: number): number {
    return clockMs / (1 + this.driftPpm / 1e6);
  }

  setDrift(nowMs: number, ppm: number): void {
    this.#anchor(nowMs);
    this.#driftPpm = ppm;
  }

  /** Adds drift, and returns a function that removes it. */
  drift(nowMs: number, ppm: number): (nowMs: number) => void {
    this.#anchor(nowMs);
    const end = ppm < 0 ? this.#slow.begin(-ppm) : this.#fast.begin(ppm);
    return (endMs) => {
      this.#anchor(endMs);
      end();
    };
  }

  stepWall(byMs: number): void {
    this.#wallAtAnchorMs += byMs;
  }

  /** Restarts monotonic time at 0, for a new process. */
  startOver(nowMs: number): void {
    this.#anchor(nowMs);
    this.#monotonicAtAnchorMs = 0;
  }

  #anchor(nowMs: number): void {
    const passedMs = this.#passedMs(nowMs);
    this.#monotonicAtAnchorMs += passedMs;
    this.#wallAtAnchorMs += passedMs;
    this.#anchorMs = nowMs;
  }

  #passedMs(nowMs: number): number {
    return (nowMs - this.#anchorMs) * (1 + this.driftPpm / 1e6);
  }
}
