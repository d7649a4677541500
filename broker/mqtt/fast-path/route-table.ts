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
  /** Whether a subscriber here gets its messages, other than the console, for which a moment does not matter. */
  isAwaited: boolean;
  /** The connection and ACL version that were last allowed to publish to it. */
  grant: number;
  /** Whether its messages are listed as unread, once a device has sent one. */
  isUnread: boolean | undefined;
  /** The same route as an announcer last took it; see FeedRecorder.announcerShardOf. */
  announced: Route | undefined;
}

const ROUTES_MAX = 65_536;
const NOBODY: readonly CleanReceiver[] = [];

/** Routes by the bytes of their topics, so that a packet's topic need be neither decoded nor checked again. */
export class RouteTable {
  /** Grows when routes that connections still hold have become stale. */
  generation = 0;
  readonly #messageRouter: MessageRouter;
  #routes = new ByteTable<Route>(ROUTES_MAX);

  readonly #shardOf: (topic: string) => number;

  constructor(messageRouter: MessageRouter, shardOf: (topic: string) => number) {
    this.#shardOf = shardOf;
    this.#messageRouter = messageRouter;
  }

  clear(): void {
    this.#routes = new ByteTable(ROUTES_MAX);
    this.generation++;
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
      clean: NOBODY,
      hasKept: false,
      isAwaited: false,
      grant: -1,
      isUnread: undefined,
      announced: undefined,
      next: undefined,
    };
    return this.#routes.add(route) ? route : undefined;
  }

  /** Brings a route up to date with the subscriptions. */
  refresh(route: Route): void {
    const { version } = this.#messageRouter;
    if (route.version === version) return;
    const { clean, hasKept } = this.#messageRouter.recipientsOf(route.topic);
    route.clean = clean.length === 0 ? NOBODY : clean;
    route.isAwaited = hasKept || clean.some(({ sender }) => !sender.session.permissions?.isConsole);
    route.hasKept = hasKept;
    route.version = version;
  }
}
