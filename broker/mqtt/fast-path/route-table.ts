import { type ByteEntry, ByteTable } from '../../../core/bytes/index.ts';
import type { CleanReceiver, MessageRouter } from '../server/index.ts';

/** What is known of a topic that clients publish to; `bytes` are the topic as it stands in packets. */
export interface Route extends ByteEntry<Route> {
  readonly topic: string;
  /** Its shard in the feed, or NO_SHARD. */
  readonly shard: number;
  /** Of the switchboard, when the rest was asked for. */
  version: number;
  clean: readonly CleanReceiver[];
  hasKept: boolean;
}

const ROUTES_MAX = 16_384;

/** Routes by the bytes of their topics, so that a packet's topic need be neither decoded nor checked again. */
export class RouteTable {
  readonly #messageRouter: MessageRouter;
  readonly #routes = new ByteTable<Route>(ROUTES_MAX);

  readonly #shardOf: (topic: string) => number;

  constructor(messageRouter: MessageRouter, shardOf: (topic: string) => number) {
    this.#shardOf = shardOf;
    this.#messageRouter = messageRouter;
  }

  find(bytes: Uint8Array, start: number, end: number): Route | undefined {
    return this.#routes.find(bytes, start, end);
  }

  /** Adds a topic that is not there. Undefined when there is no place for it; it takes the slow path. */
  add(topic: string, bytes: Uint8Array, start: number, end: number): Route | undefined {
    const route: Route = {
      topic,
      bytes: Uint8Array.from(bytes.subarray(start, end)),
      shard: this.#shardOf(topic),
      version: -1,
      clean: [],
      hasKept: false,
      next: undefined,
    };
    return this.#routes.add(route) ? route : undefined;
  }

  /** Brings a route up to date with the subscriptions. */
  refresh(route: Route): void {
    const { version } = this.#messageRouter;
    if (route.version === version) return;
    const { clean, hasKept } = this.#messageRouter.recipientsOf(route.topic);
    route.clean = clean;
    route.hasKept = hasKept;
    route.version = version;
  }
}
