import type { Random } from '../../../base/random/index.ts';
import type { Clock, Timer } from '../../../base/time/index.ts';
import {
  FOLLOWER_DEFAULTS,
  type FollowerCounts,
  type FollowerEvent,
  type FollowerNote,
  type FollowerOptions,
  type MeshTime,
  type SlewedClock,
  type TimeAnswer,
  TimeFollower,
  type TimeKind,
  type TimeQuestion,
} from '../mesh-time/index.ts';

export interface FollowedClockOptions {
  /** The system clock. */
  clock: Clock;
  random: Random;
  servers: readonly string[];
  /** Sends a request immediately or drops it; never queues. */
  ask: (server: string, question: TimeQuestion) => void;
  onNote?: ((note: FollowerNote) => void) | undefined;
  follower?: Partial<Omit<FollowerOptions, 'servers'>>;
}

/**
 * A clock whose wall time is mesh time once synchronised, and system time before. Monotonic time and timers are always the
 * system's. It steps at the first synchronisation and when mesh time steps. The transport calls `answered` and `malformed`.
 */
export class FollowedClock implements Clock {
  readonly #options: FollowedClockOptions;
  readonly #follower: TimeFollower;
  #timer: Timer | undefined;
  #isRunning = false;

  constructor(options: FollowedClockOptions) {
    this.#options = options;
    const { clock, servers, random } = options;
    this.#follower = new TimeFollower(
      { ...FOLLOWER_DEFAULTS, ...options.follower, servers },
      { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs(), random },
    );
  }

  /** Starts polling with a burst. Call again when the servers become reachable. */
  start(): void {
    this.#isRunning = true;
    this.#step({ type: 'reachable' });
  }

  /** Stops polling; the clock keeps running on its last estimate. Idempotent. */
  stop(): void {
    this.#isRunning = false;
    this.#timer?.cancel();
  }

  monotonicMs(): number {
    return this.#options.clock.monotonicMs();
  }

  /** Whole ms, like the system clock; `now` includes fractions. */
  wallMs(): number {
    const { clock } = this.#options;
    return this.#follower.isSynchronised ? Math.floor(this.#follower.at(clock.monotonicMs()).ms) : clock.wallMs();
  }

  setTimer(delayMs: number, callback: () => void, precision?: 'coarse'): Timer {
    return this.#options.clock.setTimer(delayMs, callback, precision);
  }

  /** The error bound of wallMs; infinite until synchronised. */
  uncertaintyMs(): number {
    return this.now().uncertaintyMs;
  }

  /** Mesh time; its kind is `none` until synchronised. */
  now(): MeshTime & { kind: TimeKind } {
    return this.at(this.monotonicMs());
  }

  /** Mesh time at a recent instant, such as a datagram's arrival. */
  at(monotonicMs: number): MeshTime & { kind: TimeKind } {
    return { ...this.#follower.at(monotonicMs), kind: this.#follower.kind };
  }

  get isSynchronised(): boolean {
    return this.#follower.isSynchronised;
  }

  get slewed(): SlewedClock {
    return this.#follower.clock;
  }

  get counts(): FollowerCounts {
    return this.#follower.counts;
  }

  get serverId(): string | undefined {
    return this.#follower.serverId;
  }

  /** receivedMs is monotonic time. */
  answered(answer: TimeAnswer, receivedMs: number): void {
    this.#step({ type: 'answer', answer, receivedMs });
  }

  malformed(): void {
    this.#step({ type: 'malformed' });
  }

  #step(event: FollowerEvent): void {
    if (!this.#isRunning) return;
    const { ask, onNote } = this.#options;
    const nowMs = this.monotonicMs();
    // Measure how far the system clock has jumped, to correct the reported first step: until then, this clock shows system time.
    const movedMs = this.isSynchronised ? 0 : this.#options.clock.wallMs() - this.#follower.at(nowMs).ms;
    for (const effect of this.#follower.step(event, nowMs)) {
      if (effect.type === 'ask') ask(effect.server, effect.question);
      else if (effect.note.kind !== 'synchronised') onNote?.(effect.note);
      else onNote?.({ ...effect.note, steppedByMs: effect.note.steppedByMs - movedMs });
    }
    this.#timer?.cancel();
    const leftMs = this.#follower.nextDueMs - this.monotonicMs();
    // A Node.js timer can fire up to 1 ms early, which would cost a second wakeup.
    const delayMs = leftMs > 0 ? Math.ceil(leftMs) + 1 : 0;
    this.#timer = this.#options.clock.setTimer(delayMs, () => this.#step({ type: 'tick' }));
  }
}
