import { ByteWriter } from '../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { type Delivery, MQTT5_MARK, type Session, type StoredSubscription } from '../../persistence/state/index.ts';
import { type MessageProperties, PROPERTY, remainingS, type WithReceiveTime } from '../../properties/index.ts';
import type { Outbox } from '../validation/index.ts';
import { type PublishPacket, publishBytes, writePublish } from './publish-packet.ts';

export interface PublishEncoderOptions {
  outbox: Outbox;
  session: Session;
  clock: Clock;
  withReceiveTime: WithReceiveTime;
  /** The client's limits; undefined for MQTT 3. */
  mqtt5: { packetBytesMax: number | undefined; aliasesMax: number } | undefined;
}

export type Outgoing = Pick<Delivery, 'message' | 'topic' | 'qos' | 'share'>;

const NONE: readonly StoredSubscription[] = [];
/** Scratch buffer for MQTT 5 properties. All connections share it, because each packet is finished before the next begins. */
const block = new ByteWriter();

/** Writes one client's PUBLISH packets according to its version, its limits and its subscription options. */
export class PublishEncoder {
  readonly #options: PublishEncoderOptions;
  /** Topic aliases for outgoing messages. The connection's first topics get them, and they are never reassigned. */
  #aliases: Map<string, number> | undefined;

  constructor(options: PublishEncoderOptions) {
    this.#options = options;
  }

  /** Whether a fast-path packet can be copied to this client unchanged. */
  acceptsCopy(firstByte: number, packetBytes: number): boolean {
    const { mqtt5, session } = this.#options;
    if ((firstByte & MQTT5_MARK) === 0) return mqtt5 === undefined;
    return (
      mqtt5?.aliasesMax === 0 &&
      packetBytes <= (mqtt5.packetBytesMax ?? packetBytes) &&
      !session.subscriptions.hasIdentifiers &&
      !session.permissions?.isBridge
    );
  }

  /** Throws TOPIC_INVALID or PACKET_TOO_LARGE. */
  write(outgoing: Outgoing, packetId: number | undefined, dup: boolean): void {
    const { outbox, mqtt5, session, withReceiveTime } = this.#options;
    const { message, topic, qos } = outgoing;
    const subscriptions = this.#subscriptionsOf(outgoing);
    const retain = message.retain || (message.marks?.retained === true && subscriptions.some(({ rap }) => rap));
    const packet: PublishPacket = { topic, payload: message.payload, qos, retain, dup, packetId };
    if (mqtt5 !== undefined) {
      const isForBridge = session.permissions?.isBridge === true;
      packet.properties = this.#propertiesOf(
        isForBridge ? withReceiveTime(message, 'bridge') : message.properties,
        subscriptions,
      );
      if (isForBridge && !this.#fits(packet)) packet.properties = this.#propertiesOf(message.properties, subscriptions);
      if (this.#writeAliased(packet, mqtt5.aliasesMax)) return;
      if (!this.#fits(packet)) {
        const detail = `A message on "${topic}" exceeds the client's Maximum Packet Size of ${mqtt5.packetBytesMax} bytes.`;
        throw new LatticeError('PACKET_TOO_LARGE', detail);
      }
    }
    writePublish(outbox, packet);
  }

  /** The subscriptions that cause a delivery, when their options can affect the packet. */
  #subscriptionsOf({ message: { marks, publisher }, topic, share }: Outgoing): readonly StoredSubscription[] {
    const { subscriptions, clientId } = this.#options.session;
    if (!subscriptions.hasIdentifiers && marks?.retained !== true) return NONE;
    const filter = share ?? marks?.filter;
    if (filter === undefined) return subscriptions.matching(topic).filter(({ nl }) => !nl || publisher !== clientId);
    const subscription = subscriptions.get(filter);
    return subscription === undefined ? NONE : [subscription];
  }

  #propertiesOf(properties: MessageProperties | undefined, subscriptions: readonly StoredSubscription[]): Buffer {
    block.reset();
    if (properties !== undefined) block.bytes(Buffer.from(properties.encoded, 'base64'));
    if (properties?.expiry !== undefined) {
      block.byte(PROPERTY.messageExpiryInterval);
      block.uint(4, remainingS(properties.expiry, this.#options.clock.wallMs()));
    }
    for (const { subscriptionIdentifier } of subscriptions) {
      if (subscriptionIdentifier === undefined) continue;
      block.byte(PROPERTY.subscriptionIdentifier);
      block.varint(subscriptionIdentifier);
    }
    return block.written();
  }

  /** False when no alias is left, or the packet would be too large with one. */
  #writeAliased(packet: PublishPacket, aliasesMax: number): boolean {
    if (aliasesMax === 0) return false;
    this.#aliases ??= new Map();
    const known = this.#aliases.get(packet.topic);
    const alias = known ?? this.#aliases.size + 1;
    if (alias > aliasesMax) return false;
    block.byte(PROPERTY.topicAlias);
    block.uint(2, alias);
    const aliased = { ...packet, topic: known === undefined ? packet.topic : '', properties: block.written() };
    if (!this.#fits(aliased)) return false;
    writePublish(this.#options.outbox, aliased);
    this.#aliases.set(packet.topic, alias);
    return true;
  }

  #fits(packet: PublishPacket): boolean {
    const bytesMax = this.#options.mqtt5?.packetBytesMax;
    return bytesMax === undefined || publishBytes(packet) <= bytesMax;
  }
}
