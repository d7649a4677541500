import { LatticeError } from '../../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../../core/base/time/index.ts';

const REQUESTS_MAX = 4_096;

export interface Request {
  /** The encoded change; empty for a read. */
  bytes: Uint8Array;
  /** Whether it has yet to be sent through the current connection. */
  isDue: boolean;
  sends: number;
  resolve(answer: unknown): void;
  reject(error: LatticeError): void;
}

/** The calls that wait for ZooKeeper, by id, each until its timeout. Beyond the limit, new ones are refused. */
export class Requests {
  readonly #waiting = new Map<string, Request>();
  readonly #clock: Clock;
  readonly #outage: () => string | undefined;

  /** `outage` says why there is no connection; undefined while there is one. */
  constructor(clock: Clock, outage: () => string | undefined) {
    this.#clock = clock;
    this.#outage = outage;
  }

  async add(id: string, bytes: Uint8Array, timeoutMs: number): Promise<unknown> {
    if (this.#waiting.size >= REQUESTS_MAX)
      throw new LatticeError('COORDINATION_UNAVAILABLE', `${REQUESTS_MAX} requests are waiting for ZooKeeper.`);
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const request: Request = { bytes, isDue: true, sends: 0, resolve, reject };
    const timer = this.#clock.setTimer(timeoutMs, () => {
      const outage = this.#outage();
      const code = outage !== undefined && request.sends === 0 ? 'COORDINATION_UNAVAILABLE' : 'COORDINATION_TIMEOUT';
      reject(new LatticeError(code, `${outage ?? 'ZooKeeper did not respond in time'}.`));
    });
    this.#waiting.set(id, request);
    try {
      return await promise;
    } finally {
      timer.cancel();
      this.#waiting.delete(id);
    }
  }

  answer(id: string, answer: unknown): void {
    this.#waiting.get(id)?.resolve(answer);
  }

  /** Marks the oldest due requests as sent, and returns them. Each counts with a byte for its separator. */
  take(bytesMax = Number.POSITIVE_INFINITY): Request[] {
    const taken: Request[] = [];
    let bytes = 0;
    for (const request of this.#waiting.values()) {
      if (!request.isDue) continue;
      bytes += request.bytes.length + 1;
      if (bytes > bytesMax) break;
      request.isDue = false;
      request.sends++;
      taken.push(request);
    }
    return taken;
  }

  /** Makes every request due again. The state machine applies a request id once, however often it is in the log. */
  resend(): void {
    for (const request of this.#waiting.values()) request.isDue = true;
  }

  /** Rejects every request. One that was sent may have been applied. */
  refuse(code: 'COORDINATION_REJECTED' | 'COORDINATION_UNAVAILABLE', reason: string): void {
    for (const { sends, reject } of this.#waiting.values())
      reject(new LatticeError(sends === 0 ? code : 'COORDINATION_TIMEOUT', reason));
  }
}
