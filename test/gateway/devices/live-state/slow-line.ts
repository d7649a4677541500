import type { Random } from '../../../../core/base/random/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';

export interface SlowLineOptions {
  clock: Clock;
  bytesPerSecond: number;
  delayMs: number;
  /** Messages beyond this backlog are dropped, as brokers do with QoS 0. */
  queueBytesMax: number;
  /** Loss and duplication probabilities, and the maximum random extra delay per message. */
  faults?: { random: Random; lost: number; doubled: number; jitterMs: number };
}

/** One direction of the link between two sites' brokers. */
export class SlowLine {
  dropped = 0;
  bytes = 0;
  waitingBytes = 0;
  waitingBytesPeak = 0;
  isCut = false;
  readonly #options: SlowLineOptions;
  readonly #deliver: (payload: Buffer) => void;
  #freeAtMs = 0;

  constructor(options: SlowLineOptions, deliver: (payload: Buffer) => void) {
    this.#options = options;
    this.#deliver = deliver;
  }

  send(payload: Buffer): void {
    const { clock, bytesPerSecond, queueBytesMax } = this.#options;
    if (this.isCut || this.waitingBytes + payload.length > queueBytesMax) {
      this.dropped++;
      return;
    }
    this.waitingBytes += payload.length;
    this.waitingBytesPeak = Math.max(this.waitingBytesPeak, this.waitingBytes);
    const nowMs = clock.monotonicMs();
    this.#freeAtMs = Math.max(nowMs, this.#freeAtMs) + (payload.length / bytesPerSecond) * 1_000;
    clock.setTimer(this.#freeAtMs - nowMs, () => {
      this.waitingBytes -= payload.length;
      this.bytes += payload.length;
      this.#carry(payload);
    });
  }

  #carry(payload: Buffer): void {
    const { clock, delayMs, faults } = this.#options;
    if (faults === undefined) {
      clock.setTimer(delayMs, () => this.#deliver(payload));
      return;
    }
    const { random, lost, doubled, jitterMs } = faults;
    if (random.next() < lost) return;
    for (let copies = random.next() < doubled ? 2 : 1; copies > 0; copies--) {
      clock.setTimer(delayMs + random.next() * jitterMs, () => this.#deliver(payload));
    }
  }
}
