import type { Logger } from 'pino';
import { loginPassword } from '../../core/auth/index.ts';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { codeOf } from '../../core/base/errors/index.ts';
import { BrokerConnector } from '../../core/net/mqtt/index.ts';
import {
  ALERT_TOPIC_PREFIX,
  FEED_REQUEST_TOPIC,
  FEED_RESPONSE_TOPIC,
  HOME_ASSISTANT_STATUS_TOPIC,
  type MeshTopic,
  meshTopic,
  parseMeshTopic,
  parseShardTopic,
} from '../../core/protocol/index.ts';
import { type AuditNotice, auditNoticeSchema, auditNoticeTopic } from '../../core/site/accounts/index.ts';
import type { ClockService } from '../clock-sync/index.ts';
import { GatewayTopics } from '../clock-sync/time-topics.ts';
import { brokersOf, type GatewayConfig, otherSitesOf } from '../config.ts';
import { FeedClient } from '../pipeline/feed/index.ts';
import { MeshClient } from '../pipeline/ingest/index.ts';
import type { GatewayDeps } from './deps.ts';
import type { Readings } from './readings.ts';
import type { ShardParts } from './shards.ts';

/**
 * The topic kinds whose messages the gateway fetches from the brokers' journals (the feed). They arrive by MQTT subscription only if they
 * were journaled in format 1.
 */
const FED_KINDS = new Set(['state', 'backfill', 'gap', 'linkgap']);

/** The parts that handle incoming messages. */
interface Subscribers {
  fleet: { take(topic: string, payload: Uint8Array): Promise<void> | undefined };
  readings: Readings;
  shards: ShardParts;
  time: ClockService;
}

/** The gateway's MQTT session with one of the site's brokers. It passes each incoming message to the part that handles it. */
export class BrokerSession {
  /** Opens further connections, for a feature that logs in with another account than the gateway's. */
  readonly connector: BrokerConnector;
  readonly client: MeshClient;
  readonly feed: FeedClient;
  readonly topics: GatewayTopics;
  /** The audit notices that no gateway has cleared yet, by topic. */
  readonly notices = new Map<string, AuditNotice>();
  onNotice = (): void => {};
  /** Gets the requests for secrets from the devices of this gateway's shards. */
  onSecretsRequest = (_topic: MeshTopic, _payload: Uint8Array): void => {};
  #subscribers: Subscribers | undefined;
  readonly #log: Logger;
  readonly #noticePrefix: string;
  readonly #timeTopic: string;

  constructor(config: GatewayConfig, deps: GatewayDeps) {
    const syncTopics = otherSitesOf(config).map(({ site }) => meshTopic(config.site, site, 'sync'));
    const publish = (topic: string, payload: string | Uint8Array): Promise<void> =>
      this.client.publish(topic, payload, { qos: 0, retain: false });
    this.#log = deps.log;
    this.#noticePrefix = auditNoticeTopic(config.site, '');
    this.#timeTopic = meshTopic(config.site, config.id, 'time');
    this.topics = new GatewayTopics({ isUp: () => this.client.isUp, publish });
    this.feed = new FeedClient(
      deps.clock,
      (payload) => publish(FEED_REQUEST_TOPIC, payload),
      () => this.client.localFeed,
    );
    this.connector = new BrokerConnector({ brokers: brokersOf(config.broker), tls: config.tls });
    this.client = new MeshClient({
      ...deps,
      random: deps.random.fork('brokers'),
      connector: this.connector,
      gatewayId: config.id,
      password: loginPassword(config.siteKey, 'gateway', config.id),
      shards: [],
      onSubscribed: (shards) => {
        this.#subscribers?.shards.service.subscribed(shards);
        this.#subscribers?.readings.feed.restart();
      },
      onClosed: () => this.feed.disconnected(),
      filters: [HOME_ASSISTANT_STATUS_TOPIC, this.#timeTopic, `${this.#noticePrefix}+`, ...syncTopics],
      take: (topic, payload) => this.#subscribers && this.#take(this.#subscribers, topic, payload),
    });
  }

  /** Connects. Until then, nothing arrives, and publishes are refused. */
  start(subscribers: Subscribers): void {
    this.#subscribers = subscribers;
    this.client.start();
  }

  /** Rejects while the broker is unreachable. */
  readonly publish = async (topic: string, payload: string, retain = false, qos: 0 | 1 = 1): Promise<void> => {
    const isUnwanted = qos === 0 && !retain && this.client.localFeed?.hasSubscribers(topic) === false;
    // While the disk fails, alerts are published at QoS 0. At QoS 1, the broker would hold them until it can write its journal.
    const skipsJournal = this.#subscribers?.readings.isDiskUnwritable && topic.startsWith(ALERT_TOPIC_PREFIX);
    if (!isUnwanted) await this.client.publish(topic, payload, { qos: skipsJournal ? 0 : qos, retain });
  };

  /** Publishes at QoS 0, and ignores a failure. */
  readonly send = (topic: string, payload: Buffer): void => void this.topics.publish(topic, payload);

  /** Whether a topic has a subscriber or a retained message. Always true if the broker runs in another process. */
  isInUse(topic: string): boolean {
    const { localFeed } = this.client;
    return localFeed === undefined || localFeed.hasSubscribers(topic) || localFeed.hasRetained(topic);
  }

  #take(subscribers: Subscribers, topic: string, payload: Uint8Array): Promise<void> | undefined {
    const { fleet, readings } = subscribers;
    if (topic === FEED_RESPONSE_TOPIC) this.feed.deliver(payload);
    else if (topic === this.#timeTopic) this.topics.deliver(topic, payload);
    else if (topic.startsWith(this.#noticePrefix)) this.#takeNotice(topic, payload);
    else if (topic !== HOME_ASSISTANT_STATUS_TOPIC)
      return fleet.take(topic, payload) ?? this.#takeOfShard(subscribers, topic, payload);
    else if (Buffer.from(payload).toString('utf8') === 'online') readings.live.discovery.announceAll();
    else readings.live.discovery.retainStates();
    return undefined;
  }

  #takeNotice(topic: string, payload: Uint8Array): void {
    const notice = tryParseJson(Buffer.from(payload), auditNoticeSchema);
    if (notice === undefined) this.notices.delete(topic);
    else this.notices.set(topic, notice);
    this.onNotice();
  }

  #takeOfShard({ readings, shards, time }: Subscribers, topic: string, payload: Uint8Array): Promise<void> | undefined {
    const { intake } = readings;
    const of = parseShardTopic(topic);
    if (of === undefined) return undefined;
    const parsed = parseMeshTopic(of.topic);
    if (FED_KINDS.has(parsed?.kind ?? '')) {
      return shards.mirrored.has(of.shard) ? undefined : intake.take(topic, payload);
    }
    if (!shards.owns(of.shard)) return undefined;
    if (parsed?.kind === '$secrets/get') this.onSecretsRequest(parsed, payload);
    if (parsed?.kind.startsWith('$secrets')) return undefined;
    const answer = time.answer(topic, payload);
    // Publishes the time response without a retry, since a device that gets none asks again.
    if (answer !== undefined) this.send(answer.topic, Buffer.from(answer.payload));
    // A health report refused by a full buffer is dropped without closing the connection; the next follows in seconds.
    return intake.take(topic, payload).catch((error: unknown) => {
      this.#log.debug({ code: codeOf(error), topic }, 'failed to buffer a report');
    });
  }
}
