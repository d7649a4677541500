import { messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { LocalFeed } from '../../../core/net/mqtt/index.ts';
import {
  decodeFeedResponse,
  encodeFeedRequest,
  type FeedRequest,
  type FeedResult,
} from '../../../core/protocol/index.ts';

type WithoutId<T> = T extends unknown ? Omit<T, 'id'> : never;

/** Sends feed requests, by calls to a broker in this process and over MQTT to any other, and matches the responses. */
export class FeedClient {
  /** Called with each broker response before it is passed to the requester. */
  onResponse: ((origin: string, result: FeedResult) => void) | undefined;
  /** Called when the broker in this process reports a change in the list of brokers to read from, or in its record of clock steps. */
  onChange: () => void = () => {};
  /** Whether any client subscribes to the readings stream. Undefined until the broker has responded on this connection. */
  isStreamed: boolean | undefined;
  /** The names of the devices that those clients wait for, with `+` for all. */
  streamed: readonly string[] = [];
  /** The sites of the brokers that have responded. */
  readonly sites = new Set<string>();
  readonly #clock: Clock;
  readonly #publish: (payload: Buffer) => Promise<void>;
  readonly #local: () => LocalFeed | undefined;
  readonly #waiting = new Map<number, (result: FeedResult) => void>();
  #id = 0;

  constructor(
    clock: Clock,
    publish: (payload: Buffer) => Promise<void>,
    local = (): LocalFeed | undefined => undefined,
  ) {
    this.#clock = clock;
    this.#publish = publish;
    this.#local = local;
  }

  /** The id of the broker in this process, or undefined unless the gateway is connected to that broker. */
  get localOrigin(): string | undefined {
    return this.#local()?.brokerId;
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
    this.#send({ ...request, id }).catch((error) => resolve(unreachable(messageOf(error))));
    const result = await promise;
    timer.cancel();
    signal?.removeEventListener('abort', cancel);
    this.#waiting.delete(id);
    const copy = 'copy' in request ? request.copy : undefined;
    // A copy's state is not reported, since its broker may be running again with a newer one.
    if (request.type !== 'origins' && !(copy && request.type === 'state'))
      this.onResponse?.(copy?.broker ?? request.origin, result);
    return result;
  }

  send(request: WithoutId<FeedRequest>): void {
    this.#send({ ...request, id: ++this.#id }).catch(() => {});
  }

  /** Passes a feed response to the request that awaits it. Throws PACKET_MALFORMED if it cannot be decoded. */
  deliver(payload: Uint8Array): void {
    const response = decodeFeedResponse(payload);
    this.#take(response.id, response);
  }

  disconnected(): void {
    this.isStreamed = undefined;
    for (const resolve of this.#waiting.values()) resolve(unreachable('The broker connection closed.'));
  }

  async #send(request: FeedRequest): Promise<void> {
    const local = this.#local();
    if (local === undefined) return this.#publish(encodeFeedRequest(request));
    local.onChange = this.onChange;
    this.#take(request.id, await local.request(request));
  }

  #take(id: number, result: FeedResult): void {
    this.isStreamed = result.isStreamed === true;
    this.streamed = result.streamed ?? [];
    if (result.type === 'state') this.sites.add(result.site);
    this.#waiting.get(id)?.(result);
  }
}

function unreachable(detail: string): FeedResult {
  return { type: 'error', reason: 'unreachable', detail };
}

export const TIMED_OUT = unreachable('No response in time.');
