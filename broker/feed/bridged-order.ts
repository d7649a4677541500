import { hash } from 'node:crypto';
import { Cache } from '../../core/base/structures/index.ts';
import { FIRST_RECEIVED } from '../../core/protocol/index.ts';
import type { ReceiptContext } from '../persistence/state/index.ts';
import { appended, BRIDGE_PATH, type MessageProperties, TRANSIT_MS_MAX } from '../properties/index.ts';

interface Incoming {
  topic: string;
  properties?: MessageProperties | undefined;
  /** The brokers that the message has passed, if this broker's own bridge received it. A remote bridge lists them in `properties`. */
  path?: readonly string[] | undefined;
}

interface Latest {
  /** The message's time by this broker's clock. */
  atMs: number;
  /** Its time by the sender's clock. */
  statedMs: number;
  eraTag: number | undefined;
}

const TOPICS_MAX = 100_000;

/**
 * Keeps the timestamps of a bridged topic's messages in order. A timestamp is corrected for time queued at the sender, but not for network
 * delay. So if a door's "open" is delayed in the network, the "closed" queued behind it could get an earlier timestamp.
 */
export class BridgedOrder {
  readonly #latest = new Cache<string, Latest>(TOPICS_MAX);
  readonly #wallMs: () => number;

  constructor(wallMs: () => number) {
    this.#wallMs = wallMs;
  }

  /** The properties to journal. A corrected time is added to them, so that every gateway reads the same time from the journal. */
  propertiesOf({ topic, properties, path }: Incoming, receipt: ReceiptContext): MessageProperties | undefined {
    const encoded = properties && Buffer.from(properties.encoded, 'base64');
    const stated = FIRST_RECEIVED.find(encoded);
    if (encoded === undefined || stated === undefined) return properties;
    const { receivedMs, account, eraTag } = receipt;
    const [statedMs, isLive] = [stated.receivedMs, stated.receivedMs === stated.sentMs];
    // Date a queued message by subtracting its wait at the sender from the present time. `receivedMs` is unsuitable for that: a message
    // resent after a full disk keeps its first attempt's receive time.
    let atMs = isLive ? receivedMs : Math.min(FIRST_RECEIVED.timeOf(encoded, Math.floor(this.#wallMs())), receivedMs);
    // Hashed, because topics and paths can be long.
    const key = hash(
      'sha256',
      `${account}\0${path?.join(' ') ?? BRIDGE_PATH.find(encoded)?.value}\0${topic}`,
      'base64',
    );
    const known = this.#latest.get(key);
    const latest = known?.eraTag === eraTag ? known : undefined;
    const isBehind = !isLive && latest !== undefined && atMs <= latest.atMs;
    // A message that really is older, such as a duplicate after a reconnect, keeps its time.
    const isOlder = isBehind && (statedMs < latest.statedMs || atMs < latest.atMs - TRANSIT_MS_MAX);
    if (!isOlder) {
      if (isBehind) atMs = Math.min(latest.atMs + 1, receivedMs);
      this.#latest.set(key, { atMs, statedMs, eraTag });
    }
    return atMs === FIRST_RECEIVED.timeOf(encoded, receivedMs)
      ? properties
      : appended(properties, FIRST_RECEIVED.encode(atMs, receivedMs));
  }
}
