import { type HistoryRequest, VERDICT } from '../../../../core/hub/history.ts';
import { encodePoints } from '../../../../core/hub/points.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { Outgoing } from '../source.ts';

export type Build = (bytesMax: number) => [HistoryRequest, Point[]];

/** Holds one request until the hub has run it. */
export class Outbox {
  readonly #wake: () => void;
  #pending: ({ build: Build; isEdit: boolean; busyBytes?: number } & PromiseWithResolvers<Uint8Array>) | undefined;
  /** Whether the send loop will poll again after its pause. If so, a new request must not wake it, which would bypass the rate limit. */
  #isPaced = false;

  constructor(wake: () => void) {
    this.#wake = wake;
  }

  /** Resolves with the acknowledgement. `build` is called for each attempt, and may throw to withdraw the request. */
  send(build: Build, isEdit: boolean): Promise<Uint8Array> {
    this.#pending = { build, isEdit, ...Promise.withResolvers<Uint8Array>() };
    if (!this.#isPaced) this.#wake();
    return this.#pending.promise;
  }

  withdraw(reason: unknown): void {
    this.#pending?.reject(reason);
    this.#pending = undefined;
  }

  take(isEdit: boolean, roomBytes: number): Outgoing | undefined {
    const pending = this.#pending;
    if (pending === undefined) this.#isPaced = false;
    if (pending?.isEdit !== isEdit) return undefined;
    // A retry keeps its size limit. The hub recognises a running request by its bytes, and would start a different one from scratch.
    const bytesMax = pending.busyBytes ?? roomBytes;
    delete pending.busyBytes;
    try {
      const [request, points] = pending.build(bytesMax);
      const outgoing: Outgoing = {
        body: Buffer.concat([Buffer.from(`${JSON.stringify(request)}\n`), encodePoints(points)]),
        onAck: (ack) => {
          if (ack[0] === VERDICT.busy) pending.busyBytes = bytesMax;
          if (ack[0] === VERDICT.busy || this.#pending !== pending) return;
          [this.#pending, this.#isPaced, outgoing.hasMore] = [undefined, true, true];
          pending.resolve(ack);
        },
      };
      return outgoing;
    } catch (error) {
      return void this.withdraw(error);
    }
  }
}
