import { createHmac } from 'node:crypto';
import type { AccountDirectory } from '../../core/auth/index.ts';
import { BRIDGE_SESSION_PREFIX, type BridgePort } from '../bridge/index.ts';
import type { FairIntake } from '../feed/index.ts';
import { separatedTopic } from '../mqtt/auth/index.ts';
import type { BridgedMessage, Ingress, MessageRouter, SessionConsumer } from '../mqtt/server/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import { type DeliveryId, NO_SHARD, type Session, type StoredSubscription } from '../persistence/state/index.ts';
import type { WithReceiveTime } from '../properties/index.ts';

export interface BrokerBridgePortOptions {
  brokerId: string;
  siteKey: string;
  packetBytesMax: number;
  store: BrokerStore;
  messageRouter: MessageRouter;
  ingress: Ingress;
  intake: FairIntake;
  site: string;
  directory: AccountDirectory;
  withReceiveTime: WithReceiveTime;
}

export class BrokerBridgePort implements BridgePort {
  readonly packetBytesMax: number;
  readonly withReceiveTime: WithReceiveTime;
  readonly #options: BrokerBridgePortOptions;
  readonly #mesh: string;

  constructor(options: BrokerBridgePortOptions) {
    this.#options = options;
    this.packetBytesMax = options.packetBytesMax;
    this.withReceiveTime = options.withReceiveTime;
    // Derive a mesh id from the site key to prefix broker ids with, since those are unique only within a mesh.
    this.#mesh = createHmac('sha256', options.siteKey).update('bridge path').digest('hex').slice(0, 12);
  }

  nodeName(brokerId = this.#options.brokerId): string {
    return `${this.#mesh}/${brokerId}`;
  }

  async openSession(clientId: string, subscriptions: readonly StoredSubscription[]): Promise<Session> {
    const { store } = this.#options;
    const { sessions } = store.state;
    await store.commit({ kind: 'session', clientId, username: clientId });
    const session = sessions.get(clientId) as Session;
    session.offlineSinceMs = undefined;
    const filters = [...session.subscriptions.keys()].filter(
      (filter) => !subscriptions.some((s) => s.topic === filter),
    );
    if (filters.length > 0) await store.commit({ kind: 'unsubscribe', clientId, filters });
    // Skip unchanged subscriptions, which would resend every retained message.
    const news = subscriptions.filter(({ topic, qos }) => session.subscriptions.get(topic)?.qos !== qos);
    if (news.length > 0) await store.commit({ kind: 'subscribe', clientId, subscriptions: news });
    return session;
  }

  async endSessionsExcept(clientIds: readonly string[]): Promise<void> {
    const { store } = this.#options;
    for (const clientId of [...store.state.sessions.keys()]) {
      if (!clientId.startsWith(BRIDGE_SESSION_PREFIX) || clientIds.includes(clientId)) continue;
      await store.commit({ kind: 'end', clientId });
    }
  }

  attach(consumer: SessionConsumer): void {
    this.#options.messageRouter.attach(consumer);
  }

  detach(consumer: SessionConsumer): void {
    this.#options.messageRouter.detach(consumer);
  }

  sendRetained(consumer: SessionConsumer, subscription: StoredSubscription): void {
    this.#options.messageRouter.sendRetained(consumer, subscription);
  }

  async publish(clientId: string, message: BridgedMessage): Promise<void> {
    const topic = separatedTopic(this.#options, clientId, message.topic);
    const { shard = NO_SHARD } = (await this.#options.ingress.takeBridged(clientId, { ...message, topic })) ?? {};
    if (shard !== NO_SHARD) await this.#options.intake.takeBridged(clientId, shard, topic, message.payload.length);
  }

  acknowledged(clientId: string, id: DeliveryId): void {
    this.#options.store.acknowledged(clientId, id);
  }
}
