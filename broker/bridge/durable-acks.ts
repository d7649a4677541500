import type { IPublishPacket, MqttClient, Packet } from 'mqtt';
import { pubacks } from '../../core/net/mqtt/pubacks.ts';

export interface DurableAckOptions {
  /** Resolves when the message may be acknowledged; rejects to have it redelivered. */
  take: (packet: IPublishPacket) => Promise<void>;
  /** Called when `take` rejects. The connection is then closed, so that the broker redelivers unacknowledged messages. */
  onFault: (error: unknown) => void;
  /** Reading pauses at this many unacknowledged messages. */
  inFlightMax: number;
}

interface PendingAck {
  /** The connection that the message arrived on. */
  connection: number;
  isDurable: Promise<boolean>;
}

/**
 * Makes an MQTT.js client acknowledge QoS 1 messages once they are durable, with many in flight.
 *
 * MQTT.js reads the next packet only after the `handleMessage` callback, so waiting there would allow one message per fsync.
 * Instead the callback returns at once and only the PUBACK is delayed. Each waits for the one before, so that they keep message order
 * (MQTT-4.6.0-2). Those for a closed connection are dropped, since the next one reuses packet ids.
 */
export function acknowledgeWhenDurable(client: MqttClient, options: DurableAckOptions): void {
  const sendPacket = client['_sendPacket'].bind(client);
  const pendingAcks = new Map<number, PendingAck>();
  let connection = 0;
  let inFlight = 0;
  let resume: (() => void) | undefined;
  let lastTurn: Promise<unknown> = Promise.resolve();
  /** The packet ids whose PUBACKs go out in the next socket write. */
  let acknowledged: number[] = [];

  const flush = (): void => {
    const packets = pubacks(acknowledged);
    acknowledged = [];
    if (packets.length > 0 && client.stream?.writable) client.stream.write(packets);
  };

  client.on('close', () => {
    connection++;
    pendingAcks.clear();
    acknowledged = [];
    resume = undefined;
    lastTurn = Promise.resolve();
  });

  client.handleMessage = (packet, callback) => {
    const own = connection;
    const isDurable = options.take(packet).then(
      () => true,
      (error: unknown) => {
        options.onFault(error);
        if (own === connection) client.stream?.destroy();
        return false;
      },
    );
    if (packet.messageId !== undefined) pendingAcks.set(packet.messageId, { connection: own, isDurable });
    inFlight++;
    void isDurable.then(() => {
      inFlight--;
      resume?.();
      resume = undefined;
    });
    if (inFlight < options.inFlightMax) callback();
    else resume = () => callback();
  };

  client['_sendPacket'] = (packet: Packet, callback?: () => void, ...rest: unknown[]) => {
    if (packet.cmd !== 'puback' || packet.messageId === undefined) {
      sendPacket(packet, callback, ...rest);
      return;
    }
    const { messageId } = packet;
    const pending = pendingAcks.get(messageId);
    pendingAcks.delete(messageId);
    lastTurn = Promise.all([pending?.isDurable, lastTurn]).then(([isDurable]) => {
      if (!isDurable || pending?.connection !== connection) return;
      // Flush after the microtasks, by which time all messages of one fsync have resolved, so that their PUBACKs share one write.
      if (acknowledged.push(messageId) === 1) process.nextTick(flush);
    });
    callback?.();
  };
}
