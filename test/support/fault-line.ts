import type { Socket } from 'node:net';
import type { Random } from '../../core/base/random/index.ts';
import type { Clock, Timer } from '../../core/base/time/index.ts';
import { resetSocket } from './reset-socket.ts';

/** The faults on one direction of a network. */
export interface Impairment {
  /** One-way latency. */
  delayMs: number;
  /** Extra delay per segment, uniform in [0, jitterMs). Order is preserved, as in TCP. */
  jitterMs: number;
  /** The bandwidth limit, shared by all connections. */
  bytesPerSecondMax: number;
  /** Silently drops bytes and FINs. A stream that has lost a byte never resumes, because TCP cannot deliver past a hole. */
  isSilent: boolean;
}

export const UNIMPAIRED: Impairment = {
  delayMs: 0,
  jitterMs: 0,
  bytesPerSecondMax: Number.POSITIVE_INFINITY,
  isSilent: false,
};

/** One direction of the network, shared by all connections. */
export interface Line {
  impairment: Impairment;
  /** Total bytes delivered. */
  bytes: number;
  /** Peak bytes in flight on any one connection. */
  heldBytesPeak: number;
  /** When the line will have sent all queued bytes, at bytesPerSecondMax. */
  freeAtMs: number;
}

interface Held {
  /** Undefined for a FIN. */
  chunk: Buffer | undefined;
  dueMs: number;
}

/** Above this, the sender's socket is paused to apply backpressure. */
const HELD_BYTES_MAX = 1024 * 1024;
/** Jitter is drawn per segment and not per chunk, because the kernel picks chunk boundaries, which would break determinism. */
const SEGMENT_BYTES = 1_460;

/** Carries one direction of one connection over a line, with its own random stream for jitter. */
export class FaultQueue {
  readonly #from: Socket;
  readonly #to: Socket;
  readonly #line: Line;
  readonly #clock: Clock;
  readonly #random: Random;
  /** Called before delivering bytes. Returns how many may pass. */
  readonly #allow: (bytes: number) => number;
  readonly #held: Held[] = [];
  #heldBytes = 0;
  #taken = 0;
  #segments = 0;
  /** The current segment's jitter, as a fraction of jitterMs. */
  #jitter = 0;
  #lastDueMs = 0;
  #hasHole = false;
  #timer: Timer | undefined;

  constructor(
    [from, to]: readonly [Socket, Socket],
    line: Line,
    { clock, random, allow }: { clock: Clock; random: Random; allow: (bytes: number) => number },
  ) {
    this.#from = from;
    this.#to = to;
    this.#line = line;
    this.#clock = clock;
    this.#random = random;
    this.#allow = allow;
    from.on('data', (chunk) => this.#takeInParts(chunk));
    from.on('end', () => this.#take(undefined));
    from.on('close', (hadError) => this.#closed(hadError));
    to.on('drain', () => this.#pace());
    to.on('close', () => this.#timer?.cancel());
  }

  /** A bandwidth-limited line delivers segment by segment, not whole chunks. */
  #takeInParts(chunk: Buffer): void {
    const isSlow = Number.isFinite(this.#line.impairment.bytesPerSecondMax);
    const partBytes = isSlow ? SEGMENT_BYTES : chunk.length;
    for (let at = 0; at < chunk.length; at += partBytes) this.#take(chunk.subarray(at, at + partBytes));
  }

  #take(chunk: Buffer | undefined): void {
    if (this.#hasHole || this.#line.impairment.isSilent) {
      this.#hasHole = true;
      return;
    }
    const nowMs = this.#clock.monotonicMs();
    const dueMs = this.#dueMs(chunk?.length ?? 0, nowMs);
    if (this.#held.length === 0 && dueMs <= nowMs) {
      this.#handOver(chunk);
      return;
    }
    this.#held.push({ chunk, dueMs });
    this.#heldBytes += chunk?.length ?? 0;
    this.#line.heldBytesPeak = Math.max(this.#line.heldBytesPeak, this.#heldBytes);
    if (this.#held.length === 1) this.#arm();
    this.#pace();
  }

  #dueMs(bytes: number, nowMs: number): number {
    const { delayMs, jitterMs, bytesPerSecondMax } = this.#line.impairment;
    this.#taken += bytes;
    for (; this.#segments * SEGMENT_BYTES < this.#taken; this.#segments++) this.#jitter = this.#random.next();
    const sentMs = Math.max(nowMs, this.#line.freeAtMs) + (bytes * 1_000) / bytesPerSecondMax;
    this.#line.freeAtMs = sentMs;
    this.#lastDueMs = Math.max(this.#lastDueMs, sentMs + delayMs + jitterMs * this.#jitter);
    return this.#lastDueMs;
  }

  #arm(): void {
    const [first] = this.#held;
    if (first === undefined || this.#to.destroyed) return;
    this.#timer = this.#clock.setTimer(Math.max(0, first.dueMs - this.#clock.monotonicMs()), () => {
      const nowMs = this.#clock.monotonicMs();
      while (this.#held[0] !== undefined && this.#held[0].dueMs <= nowMs) {
        const { chunk } = this.#held.shift()!;
        this.#heldBytes -= chunk?.length ?? 0;
        // Bytes in flight when the line goes silent are lost.
        if (this.#line.impairment.isSilent) this.#hasHole = true;
        if (!this.#hasHole) this.#handOver(chunk);
      }
      this.#pace();
      this.#arm();
    });
  }

  #handOver(chunk: Buffer | undefined): void {
    if (this.#to.destroyed) return;
    if (chunk === undefined) {
      this.#to.end();
      return;
    }
    const bytes = this.#allow(chunk.length);
    this.#line.bytes += bytes;
    if (!this.#to.write(chunk.subarray(0, bytes))) this.#pace();
  }

  #pace(): void {
    if (this.#heldBytes > HELD_BYTES_MAX || this.#to.writableNeedDrain) this.#from.pause();
    else this.#from.resume();
  }

  /** A reset is forwarded at once, ahead of buffered data. A FIN was already handled as 'end'. */
  #closed(hadError: boolean): void {
    if (this.#line.impairment.isSilent) this.#hasHole = true;
    if (hadError && !this.#hasHole) resetSocket(this.#to);
  }
}
