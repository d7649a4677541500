import type { BridgedMessage, SessionConsumer } from '../mqtt/server/index.ts';
import type { DeliveryId, Session, StoredSubscription } from '../persistence/state/index.ts';
import type { WithReceiveTime } from '../properties/index.ts';

/** The bridges' only interface to the broker. */
export interface BridgePort {
  readonly packetBytesMax: number;
  readonly withReceiveTime: WithReceiveTime;
  /** A mesh broker's globally unique name in message paths. Default: this broker. */
  nodeName(brokerId?: string): string;

  /** Opens a persistent session with exactly these subscriptions. Resolves once it is durable. */
  openSession(clientId: string, subscriptions: readonly StoredSubscription[]): Promise<Session>;
  endSessionsExcept(clientIds: readonly string[]): Promise<void>;
  attach(consumer: SessionConsumer): void;
  detach(consumer: SessionConsumer): void;
  /** Sends the consumer the retained QoS 0 messages, which persistent sessions do not queue. */
  sendRetained(consumer: SessionConsumer, subscription: StoredSubscription): void;

  /** Resolves once the message is durable and routed. After a rejection the remote broker resends it. */
  publish(clientId: string, message: BridgedMessage): Promise<void>;
  /** Journals that the bridge has delivered a message. The caller has already removed it from the session's queue. */
  acknowledged(clientId: string, id: DeliveryId): void;
}

/** Totals since process start. */
export class BridgeCounters {
  sent = 0;
  received = 0;
  loop = 0;
  down = 0;
  refused = 0;
  invalid = 0;
}
