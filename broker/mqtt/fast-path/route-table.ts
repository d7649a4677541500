import { type ByteEntry, ByteTable, keyOf } from '../../../core/base/bytes/index.ts';
import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import { isStreamTopic } from '../../../core/protocol/index.ts';
import type { CleanReceiver, MessageRouter } from '../server/index.ts';

/** Cached routing data for a topic. `bytes` is the topic's encoding in packets. */
export interface Route extends ByteEntry<Route> {
  readonly topic: string;
  /** The shard in which gateways fetch this topic's messages, or NO_SHARD if it is not ingested. */
  readonly shard: number;
  /** Whether the topic is under `$readings`. */
  readonly isStream: boolean;
  /** The message router's version when the recipients were cached. */
  version: number;
  clean: readonly CleanReceiver[];
  hasPersistent: boolean;
  /** Cached authorization: the `#grant` number of the last connection that passed the ACL check for this topic; -1 if none. */
  grant: number;
  /** Whether no input rule reads the topic, so that it is reported as unread; undefined until a device publishes to it. */
  isUnread: boolean | undefined;
  /** A cached copy of this route with the shard of an account that uses Home Assistant discovery; see FeedRecorder.announcerShardOf. */
  announced: Route | undefined;
}

const ROUTES_MAX = Math.max(65_536, 2 * DEVICES_MAX);
const NOBODY: readonly CleanReceiver[] = [];

/** Caches routes by raw topic bytes, to skip decoding and validating each packet's topic. */
export class RouteTable {
  /** Incremented when routes cached by connections become stale. */
  generation = 0;
  readonly #messageRouter: MessageRouter;
  readonly #routes: ByteTable<Route>;
  readonly #shardOf: (topic: string) => number;

  constructor(messageRouter: MessageRouter, shardOf: (topic: string) => number, routesMax = ROUTES_MAX) {
    this.#routes = new ByteTable(routesMax);
    this.#shardOf = shardOf;
    this.#messageRouter = messageRouter;
  }

  clear(): void {
    this.#routes.clear();
    this.generation++;
  }

  find(bytes: Uint8Array, start: number, end: number): Route | undefined {
    return this.#routes.find(bytes, start, end);
  }

  /** The topic must be new. Undefined if the table has no room; the message then takes the slow path. */
  add(topic: string): Route | undefined {
    const route: Route = {
      topic,
      bytes: keyOf(topic),
      // `| 0` makes the shard a small integer. V8 would otherwise store this remainder of a 32-bit hash as a heap number in every route.
      shard: this.#shardOf(topic) | 0,
      isStream: isStreamTopic(topic),
      version: -1,
      clean: NOBODY,
      hasPersistent: false,
      grant: -1,
      isUnread: undefined,
      announced: undefined,
      next: undefined,
    };
    return this.#routes.add(route) ? route : undefined;
  }

  refresh(route: Route): void {
    const { version } = this.#messageRouter;
    if (route.version === version) return;
    const { clean, hasPersistent } = this.#messageRouter.recipientsOf(route.topic);
    route.clean = clean.length === 0 ? NOBODY : clean;
    route.hasPersistent = hasPersistent;
    route.version = version;
  }
}
