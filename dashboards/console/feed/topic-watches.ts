import { randomUUID } from 'node:crypto';
import type { MqttClient } from 'mqtt';
import { z } from 'zod';
import { viewerClientId } from '../../../core/auth/index.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Clock, Timer } from '../../../core/base/time/index.ts';
import {
  createInputRouter,
  type InputRouter,
  inputNameOf,
  inputsSchema,
  withRules,
} from '../../../core/inputs/index.ts';
import { BrokerConnector, type BrokerConnectorOptions, type FailoverConnection } from '../../../core/net/mqtt/index.ts';
import { INPUTS } from '../../../core/operations/inputs.ts';
import { SITE } from '../../../core/operations/site.ts';
import { parseMeshTopic } from '../../../core/protocol/index.ts';
import type { GatewayClient } from './gateways.ts';
import { TopicLog, type TopicMessage, type TopicRow } from './topic-log.ts';

type Viewer = Parameters<typeof viewerClientId>[0];

const WATCHES_MAX = 16;
const WATCHES_PER_USER_MAX = 4;
const IDLE_MS = 10_000;
/** A watch that exceeds either budget disconnects for the rest of the window. */
const BUDGET = { windowMs: 5_000, messages: 5_000, bytes: 8 * 1024 * 1024 };
const RECONNECT_MS = 1_000;
const SETTINGS_MS = 5_000;

const siteSchema = z.object({ settings: z.object({ inputs: inputsSchema }) });

export interface TopicsView {
  /** `input`: the decoder or rule that stores the topic; null if none does; absent if unknown. */
  topics: (TopicRow & { input?: string | null })[];
  omitted: number;
  /** The message rate exceeds the watch's budget. */
  isSampled: boolean;
  isConnected: boolean;
  refusal?: string | undefined;
  message?: TopicMessage | undefined;
}

export interface TopicWatchesOptions extends BrokerConnectorOptions {
  password: string;
  gateways: Pick<GatewayClient, 'read'>;
  clock: Clock;
}

/** One subscription per user and filter, kept while a page polls it. The broker applies the user's ACL. */
export class TopicWatches {
  readonly #options: TopicWatchesOptions;
  readonly #watches = new Map<string, { watch: Watch; expiry: Timer; username: string }>();
  #router: InputRouter | undefined;
  #settingsMs = Number.NEGATIVE_INFINITY;

  constructor(options: TopicWatchesOptions) {
    this.#options = options;
  }

  /** Starts or renews a watch. `topic` adds that topic's payload. Throws CONNECTIONS_EXHAUSTED. */
  view(viewer: Viewer, filter: string, topic?: string): TopicsView {
    const { username, role } = viewer;
    const key = JSON.stringify([username, role, filter]);
    const known = this.#watches.get(key);
    if (known === undefined) this.#makeRoom(username);
    const watch = known?.watch ?? new Watch(this.#options, viewer, filter);
    known?.expiry.cancel();
    this.#watches.delete(key);
    this.#watches.set(key, { watch, username, expiry: this.#options.clock.setTimer(IDLE_MS, () => this.#end(key)) });
    void this.#loadSettings();
    const { log, isSampled, isConnected, refusal } = watch;
    const topics = log.rows().map((row) => ({ ...row, ...this.#storage(row.topic) }));
    const message = topic === undefined ? undefined : log.message(topic);
    return { topics, omitted: log.omitted, isSampled, isConnected, refusal, message };
  }

  /** Ends a user's watches and discards their messages, since the user's ACL may have changed. */
  endFor(username: string): void {
    for (const [key, each] of this.#watches) if (each.username === username) this.#end(key);
  }

  stop(): void {
    for (const key of this.#watches.keys()) this.#end(key);
  }

  #makeRoom(username: string): void {
    const own = [...this.#watches].filter(([, each]) => each.username === username);
    if (own[0] !== undefined && own.length >= WATCHES_PER_USER_MAX) this.#end(own[0][0]);
    if (this.#watches.size >= WATCHES_MAX)
      throw new LatticeError('CONNECTIONS_EXHAUSTED', 'Too many Topics pages are open.');
  }

  #end(key: string): void {
    this.#watches.get(key)?.expiry.cancel();
    this.#watches.get(key)?.watch.stop();
    this.#watches.delete(key);
  }

  #storage(topic: string): { input?: string | null } {
    const input = this.#router && inputNameOf(this.#router, topic);
    const kind = parseMeshTopic(topic)?.kind;
    if (input === 'lattice') return { input: kind === 'state' || kind === 'backfill' ? input : null };
    return this.#router === undefined ? {} : { input: input ?? null };
  }

  async #loadSettings(): Promise<void> {
    const { gateways, clock } = this.#options;
    if (clock.monotonicMs() - this.#settingsMs < (this.#router ? SETTINGS_MS : RECONNECT_MS)) return;
    this.#settingsMs = clock.monotonicMs();
    const site = siteSchema.safeParse(await gateways.read(SITE.describe).catch(() => undefined)).data;
    const view = await gateways.read(INPUTS.list).catch(() => undefined);
    const added = view?.rules.map(({ rule }) => rule) ?? [];
    if (site !== undefined) this.#router = createInputRouter(withRules(site.settings.inputs, added));
  }
}

class Watch {
  readonly log = new TopicLog();
  isSampled = false;
  isConnected = false;
  refusal: string | undefined;
  readonly #connection: FailoverConnection;

  constructor(options: TopicWatchesOptions, viewer: Viewer, filter: string) {
    const { password, clock } = options;
    const login = { username: 'console', password, protocolVersion: 5, keepalive: 15 } as const;
    this.#connection = new BrokerConnector(options).keepConnected({
      clock,
      retryMs: RECONNECT_MS,
      login: () => ({ ...login, clientId: viewerClientId(viewer, randomUUID()) }),
      onClient: (client) => this.#use(client, filter, clock),
    });
  }

  stop(): void {
    this.#connection.release()?.removeAllListeners('message').end(true);
  }

  #use(client: MqttClient, filter: string, clock: Clock): void {
    const onClose = (): void => {
      this.isConnected = false;
    };
    let used = { sinceMs: clock.monotonicMs(), messages: 0, bytes: 0 };
    client.on('message', (topic, payload, { retain }) => {
      const nowMs = clock.monotonicMs();
      if (nowMs - used.sinceMs >= BUDGET.windowMs) used = { sinceMs: nowMs, messages: 0, bytes: 0 };
      this.log.add(topic, payload, retain, clock.wallMs());
      used.bytes += payload.length;
      if (++used.messages < BUDGET.messages && used.bytes < BUDGET.bytes) return;
      this.isSampled = true;
      client.removeAllListeners('message').off('close', onClose);
      this.#connection.pause(used.sinceMs + BUDGET.windowMs - nowMs);
    });
    client.on('connect', () => {
      this.isConnected = true;
      // While rate-limited, skips retained messages on resubscribing (rh: 2), since they would exhaust the budget again.
      client.subscribe(filter, { qos: 0, rh: this.isSampled ? 2 : 0 }, (error) => {
        this.refusal = error && client.connected ? messageOf(error) : undefined;
      });
    });
    client.on('close', onClose);
  }
}
