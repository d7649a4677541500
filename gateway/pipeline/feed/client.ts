import { messageOf } from '../../../core/errors/index.ts';
import {
  decodeFeedResponse,
  encodeFeedRequest,
  type FeedRequest,
  type FeedResult,
} from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';

type WithoutId<T> = T extends unknown ? Omit<T, 'id'> : never;

/** Matches feed requests with their responses. */
export class FeedClient {
  /** Sees a broker's response before the requester does. */
  onResponse: ((origin: string, result: FeedResult) => void) | undefined;
  readonly #clock: Clock;
  readonly #publish: (payload: Buffer) => Promise<void>;
  readonly #waiting = new Map<number, (result: FeedResult) => void>();
  #id = 0;

  constructor(clock: Clock, publish: (payload: Buffer) => Promise<void>) {
    this.#clock = clock;
    this.#publish = publish;
  }

  /** Never rejects: a timeout, an abort and a closed connection give an `unreachable` error. */
  async request(request: WithoutId<FeedRequest>, timeoutMs: number, signal?: AbortSignal): Promise<FeedResult> {
    if (signal?.aborted) return unreachable('Cancelled.');
    const id = ++this.#id;
    const { promise, resolve } = Promise.withResolvers<FeedResult>();
    const cancel = (): void => resolve(unreachable('Cancelled.'));
    const timer = this.#clock.setTimer(timeoutMs, () => resolve(TIMED_OUT));
    signal?.addEventListener('abort', cancel);
    this.#waiting.set(id, resolve);
    this.#publish(encodeFeedRequest({ ...request, id })).catch((error) => resolve(unreachable(messageOf(error))));
    const result = await promise;
    timer.cancel();
    signal?.removeEventListener('abort', cancel);
    this.#waiting.delete(id);
    if (request.type !== 'origins') this.onResponse?.(request.origin, result);
    return result;
  }

  /** Sends a request without waiting for its response. */
  send(request: WithoutId<FeedRequest>): void {
    this.#publish(encodeFeedRequest({ ...request, id: ++this.#id })).catch(() => {});
  }

  /** Throws PACKET_MALFORMED. */
  deliver(payload: Uint8Array): void {
    const response = decodeFeedResponse(payload);
    this.#waiting.get(response.id)?.(response);
  }

  /** Fails the requests in flight. */
  disconnected(): void {
    for (const resolve of this.#waiting.values()) resolve(unreachable('The broker connection closed.'));
  }
}

function unreachable(detail: string): FeedResult {
  return { type: 'error', reason: 'unreachable', detail };
}

export const TIMED_OUT = unreachable('No response in time.');
