import { decodeJson } from '../../core/base/bytes/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import {
  BROKERS_LISTED_MAX,
  type BrokerEntry,
  type BrokerHealth,
  type BrokerList,
  cachedHealth,
  HEALTH_INTERVAL_MS,
  healthSchema,
  parseMeshTopic,
} from '../../core/protocol/index.ts';

export interface HealthMessage {
  topic: string;
  payload: Buffer;
}

export interface RosterOptions {
  clock: Clock;
  /** The retained health of every known node of the site, including this one. */
  healths: () => Iterable<HealthMessage>;
}

/** A broker expires after this long without a new retained health report. Brokers may retain only every second report that they send. */
const HEALTH_AGE_MS_MAX = 4 * HEALTH_INTERVAL_MS;

interface Seen {
  payload: Buffer;
  /** Undefined if the payload is not valid health for the topic's broker. */
  health: BrokerHealth | undefined;
  /** When the health message last changed, in monotonic time. Undefined if only a stale one was found at startup. */
  heardMs: number | undefined;
}

/**
 * The site's live brokers, from their retained health. Liveness means that the message keeps changing, because wall clocks may
 * disagree. Timestamps are checked only at startup, to exclude brokers that are long gone.
 */
export class Roster {
  readonly #options: RosterOptions;
  #seen = new Map<string, Seen>();

  constructor(options: RosterOptions) {
    this.#options = options;
  }

  /** Sorted by id. `own` is this broker's health, which may be newer than the retained copy. */
  list(own: BrokerHealth): BrokerList {
    this.#refresh();
    const entries = [entryOf(own, true)];
    const nowMs = this.#options.clock.monotonicMs();
    for (const { health, heardMs } of this.#seen.values()) {
      if (health === undefined || heardMs === undefined || health.node === own.node) continue;
      if (nowMs - heardMs <= HEALTH_AGE_MS_MAX) entries.push(entryOf(health, false));
    }
    // This broker is first in `entries`, so truncating the list never removes it.
    return entries.slice(0, BROKERS_LISTED_MAX).sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  #refresh(): void {
    const { clock, healths } = this.#options;
    const found = new Map<string, Seen>();
    for (const { topic, payload } of healths()) {
      const before = this.#seen.get(topic);
      if (before?.payload === payload) {
        found.set(topic, before);
        continue;
      }
      const health = brokerHealthOf(topic, payload);
      const isCurrent =
        before !== undefined || (health !== undefined && Math.abs(clock.wallMs() - health.atMs) <= HEALTH_AGE_MS_MAX);
      found.set(topic, { payload, health, heardMs: isCurrent ? clock.monotonicMs() : undefined });
    }
    this.#seen = found;
  }
}

function entryOf({ node, urls, weight, isDraining, atMs }: BrokerHealth, isSelf: boolean): BrokerEntry {
  return { id: node, urls, weight, isDraining, atMs, isSelf };
}

function brokerHealthOf(topic: string, payload: Buffer): BrokerHealth | undefined {
  try {
    const health = cachedHealth(payload, () => healthSchema.parse(decodeJson(payload)));
    return health.kind === 'broker' && health.node === parseMeshTopic(topic)?.device ? health : undefined;
  } catch {
    return undefined;
  }
}
