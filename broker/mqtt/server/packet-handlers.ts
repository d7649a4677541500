import { setImmediate } from 'node:timers/promises';
import type {
  IDisconnectPacket,
  IPubackPacket,
  IPubcompPacket,
  IPublishPacket,
  IPubrecPacket,
  Packet,
} from 'mqtt-packet';
import type { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { FEED_REQUEST_TOPIC } from '../../../core/protocol/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import { forwardedProperties } from '../../properties/index.ts';
import { protocolError, REASON, type Reply, type Violation } from '../validation/index.ts';
import type { PassingPublish } from './aedes-types.ts';
import type { Connection } from './connection.ts';
import type { Ingress } from './ingress.ts';
import type { OfflineSessions } from './offline-sessions.ts';
import { reasonCodeOf, reply } from './replies.ts';
import type { SessionSender } from './session-sender.ts';
import type { Subscriptions } from './subscriptions.ts';
import type { SwitchConnections } from './switch-connections.ts';
import { propertiesAtOf } from './topic-aliases.ts';

export interface PacketHandlersOptions {
  ingress: Ingress;
  subscriptions: Subscriptions;
  switches: SwitchConnections;
  offline: OfflineSessions;
  store: BrokerStore;
  clock: Clock;
}

/** Undefined leaves the packet to Aedes. */
type Handling = Promise<void> | undefined;

/** Handles the packets that Aedes does not handle according to the specification. */
export class PacketHandlers {
  readonly #options: PacketHandlersOptions;

  constructor(options: PacketHandlersOptions) {
    this.#options = options;
  }

  intercept(connection: Connection, packet: Packet, bytes: Buffer): Handling {
    const { sender, mqtt5 } = connection;
    if (sender === undefined) return undefined;
    if (connection.replays && /publish|subscribe/.test(packet.cmd))
      connection.replays.firstPacketId ??= packet.messageId;
    switch (packet.cmd) {
      case 'publish':
        return this.#publish(connection, packet, bytes);
      case 'subscribe':
        return this.#options.subscriptions.subscribe(connection, sender, packet);
      case 'unsubscribe':
        return this.#options.subscriptions.unsubscribe(connection, sender, packet);
      case 'puback':
      case 'pubrec':
      case 'pubcomp':
        return acknowledgement(connection, sender, packet);
      case 'pubrel': {
        // Withhold PUBCOMP: the stored session still has the packet id, so the client must not reuse that id yet. The client repeats PUBREL
        // when it reconnects.
        if (connection.isCommandOnly && !connection.client._cleanStart) return Promise.resolve();
        const messageId = packet.messageId as number;
        if (mqtt5 === undefined || sender.session.incoming.has(messageId)) return undefined;
        return this.#replyInOrder(connection, {
          cmd: 'pubcomp',
          messageId,
          reasonCode: REASON.packetIdentifierNotFound,
        });
      }
      case 'disconnect':
        return this.#disconnect(connection, sender, packet);
      default:
        return undefined;
    }
  }

  #publish(connection: Connection, packet: IPublishPacket, bytes: Buffer): Handling {
    const { ingress, clock } = this.#options;
    const { mqtt5, permissions } = connection;
    const incoming = packet as unknown as PassingPublish;
    if (mqtt5 !== undefined) incoming.properties = forwardedProperties(bytes, propertiesAtOf(bytes), clock.wallMs());
    const refusal = packet.topic === FEED_REQUEST_TOPIC ? undefined : ingress.check(connection, incoming);
    if (refusal === undefined && (connection.isCommandOnly || connection.isReported)) {
      // Do not pass a resent message to the automations, since it may report an outdated state of the switch.
      if (!packet.dup && packet.topic !== FEED_REQUEST_TOPIC) this.#options.switches.report(incoming);
      if (packet.qos > 0 && connection.isCommandOnly) {
        if (packet.topic !== FEED_REQUEST_TOPIC) ingress.takeUnwritten(connection, incoming);
        return Promise.resolve();
      }
    }
    if (refusal === undefined) {
      if (incoming.properties !== undefined)
        [incoming.forwarded, incoming.properties] = [incoming.properties, undefined];
      return undefined;
    }
    // MQTT 3 has no negative acknowledgement: close the connection, or acknowledge anyway for a lenient account [MQTT-3.3.5-2]
    // and for an oversized message, which the client would otherwise resend for ever.
    const isTooLarge = refusal.code === 'PACKET_TOO_LARGE';
    if (mqtt5 === undefined && !permissions?.isLenient && !isTooLarge) return Promise.reject(refusal);
    // An MQTT 5 client was told the limit, and at QoS 0 only DISCONNECT can tell it of the loss.
    if (isTooLarge && mqtt5 !== undefined && packet.qos === 0 && !permissions?.isBridge)
      return violate(connection, { error: refusal, reasonCode: REASON.packetTooLarge });
    if (packet.qos === 0) return Promise.resolve();
    const cmd = packet.qos === 1 ? 'puback' : 'pubrec';
    return this.#replyInOrder(
      connection,
      { cmd, messageId: packet.messageId as number, reasonCode: reasonCodeOf(refusal) },
      refusal,
    );
  }

  /** Waits for earlier packets' acknowledgements [MQTT-4.6.0-2], which wait for the journal. */
  async #replyInOrder(connection: Connection, packet: Reply, error?: LatticeError): Promise<void> {
    if (connection.pendingPublishes > 0) await new Promise<void>((resolve) => this.#options.store.after(resolve));
    await setImmediate();
    reply(connection, packet, error?.message);
  }

  #disconnect(connection: Connection, { session }: SessionSender, packet: IDisconnectPacket): Handling {
    const requestedS = packet.properties?.sessionExpiryInterval;
    if (requestedS && connection.expiryS === 0) {
      return violate(
        connection,
        protocolError('MQTT 5, section 3.14.2.2.2', 'DISCONNECT sets a session expiry, but CONNECT did not'),
      );
    }
    if (requestedS !== undefined) {
      connection.expiryS = this.#options.offline.grantExpiry(requestedS);
      this.#options.offline.setExpiry(session, { intervalS: connection.expiryS });
    }
    delete packet.properties;
    // Only a normal disconnection discards the will [MQTT-3.1.2-8].
    if (packet.reasonCode) packet.reasonCode = REASON.disconnectWithWill;
    return undefined;
  }
}

function acknowledgement(
  connection: Connection,
  sender: SessionSender,
  { cmd, messageId = 0, reasonCode = 0 }: IPubackPacket | IPubrecPacket | IPubcompPacket,
): Handling {
  const { queue } = sender.session;
  if (!queue.expects(cmd, messageId)) {
    return violate(
      connection,
      protocolError('section 4.3', `${cmd.toUpperCase()} is the wrong acknowledgement for packet ${messageId}`),
    );
  }
  if (cmd !== 'pubrec') return undefined;
  if (reasonCode >= REASON.unspecifiedError) {
    sender.acknowledge(messageId);
    return Promise.resolve();
  }
  // Record the PUBREC in memory only for a clean session. For a persistent one, applying the journal record does that.
  if (!sender.isPersistent) queue.release(messageId);
  return undefined;
}

async function violate({ stream }: Connection, violation: Violation): Promise<void> {
  stream.violate(violation);
}
