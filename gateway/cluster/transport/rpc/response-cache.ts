import type { Clock } from '../../../../core/base/time/index.ts';
import type { RpcLimits } from './limits.ts';

interface Kept {
  method: string;
  answer: Buffer;
  finishedAtMs: number;
}

/**
 * Caches the responses to one peer, so that a retried request gets the same one. A response is removed when the peer acknowledges
 * it or by age, never to make room.
 */
export class ResponseCache {
  readonly #clock: Clock;
  readonly #limits: RpcLimits;
  /** Cached responses by request id, oldest first. */
  readonly #kept = new Map<string, Kept>();
  #bytes = 0;

  constructor(clock: Clock, limits: RpcLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  get count(): number {
    return this.#kept.size;
  }

  /** Whether there is room for the responses to `running` requests and one more. */
  hasRoom(running: number): boolean {
    this.#expire();
    return (
      this.#kept.size + running < this.#limits.answersPerPeerMax && this.#bytes < this.#limits.answerBytesPerPeerMax
    );
  }

  of(id: string): { method: string; answer: Buffer } | undefined {
    this.#expire();
    return this.#kept.get(id);
  }

  keep(id: string, method: string, answer: Buffer): void {
    this.#kept.set(id, { method, answer, finishedAtMs: this.#clock.monotonicMs() });
    this.#bytes += answer.length;
  }

  drop(id: string): void {
    this.#bytes -= this.#kept.get(id)?.answer.length ?? 0;
    this.#kept.delete(id);
  }

  #expire(): void {
    const oldestMs = this.#clock.monotonicMs() - this.#limits.answerAgeMsMax;
    for (const [id, { finishedAtMs }] of this.#kept) {
      if (finishedAtMs > oldestMs) return;
      this.drop(id);
    }
  }
}
