import type { Random } from '../../core/base/random/index.ts';
import type { Clock, Timer } from '../../core/base/time/index.ts';
import type { NetworkConditions } from './conditions.ts';

/** One direction of the shared uplink. */
export interface Line {
  conditions: NetworkConditions | undefined;
  /** When the line finishes sending its queued bytes at bytesPerSecondMax. */
  freeAtMs: number;
}

interface Held {
  chunk: Buffer;
  dueMs: number;
}

export class DelayQueue {
  readonly #line: Line;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #deliver: (chunk: Buffer) => void;
  readonly #held: Held[] = [];
  #lastDueMs = 0;
  #timer: Timer | undefined;
  bytesHeld = 0;

  constructor(line: Line, deps: { clock: Clock; random: Random; deliver: (chunk: Buffer) => void }) {
    this.#line = line;
    this.#clock = deps.clock;
    this.#random = deps.random;
    this.#deliver = deps.deliver;
  }

  push(chunk: Buffer): void {
    const { conditions } = this.#line;
    if (conditions === undefined && this.#held.length === 0) {
      this.#deliver(chunk);
      return;
    }
    const nowMs = this.#clock.monotonicMs();
    const { delayMs = 0, jitterMs = 0, bytesPerSecondMax = Number.POSITIVE_INFINITY } = conditions ?? {};
    this.#line.freeAtMs = Math.max(nowMs, this.#line.freeAtMs) + (chunk.length * 1_000) / bytesPerSecondMax;
    this.#lastDueMs = Math.max(this.#lastDueMs, this.#line.freeAtMs + delayMs + jitterMs * this.#random.next());
    this.#held.push({ chunk, dueMs: this.#lastDueMs });
    this.bytesHeld += chunk.length;
    this.settle();
  }

  /** Delivers the due chunks. Call when a stall ends. */
  settle(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#line.conditions?.state === 'stalled') return;
    const nowMs = this.#clock.monotonicMs();
    while (this.#held[0] !== undefined && this.#held[0].dueMs <= nowMs) {
      const { chunk } = this.#held.shift() as Held;
      this.bytesHeld -= chunk.length;
      this.#deliver(chunk);
    }
    const [next] = this.#held;
    if (next !== undefined) this.#timer = this.#clock.setTimer(next.dueMs - nowMs, () => this.settle());
  }

  close(): void {
    this.#timer?.cancel();
    this.#held.length = 0;
  }
}
