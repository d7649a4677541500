import { meshTopic } from '../../../core/protocol/index.ts';
import type { GatewayIdentity, Transport, Unsubscribe } from '../../cluster/transport/index.ts';
import { type ClockMessage, decodeClockMessage, encodeClockMessage } from '../core/index.ts';
import { isSealed, messageKey, seal, unseal } from './sealed.ts';

/** Carries messages between master and members. Listeners receive undefined for an undecodable message. */
export interface ClockCarrier {
  send(to: string, message: ClockMessage): void;
  onMessage(listener: (from: string, message: ClockMessage | undefined) => void): Unsubscribe;
}

/** The subset of an MQTT client that clock sync needs. */
export interface TimeTopics {
  /** Publishes at QoS 0. Returns false if not sent, e.g. while disconnected. */
  publish(topic: string, payload: Uint8Array): boolean;
  onMessage(topic: string, listener: (payload: Uint8Array) => void): Unsubscribe;
}

const CHANNEL = 'clock';

export interface ClockCarrierOptions {
  own: GatewayIdentity;
  siteKey: string;
  transport: Pick<Transport, 'isUp' | 'send' | 'onFrame'>;
  topics: TimeTopics;
}

/** Uses the authenticated gateway connection if it is up, and otherwise HMAC-signed messages through the brokers. */
export function clockCarrier({ own: { site, name }, siteKey, transport, topics }: ClockCarrierOptions): ClockCarrier {
  const key = messageKey(siteKey);
  return {
    send(to, message) {
      if (transport.isUp(to)) transport.send(to, CHANNEL, encodeClockMessage(message));
      else topics.publish(meshTopic(site, to, 'time'), seal(key, { site, from: name, to, message }));
    },
    onMessage(listener) {
      const stops = [
        transport.onFrame(CHANNEL, (peer, bytes) => listener(peer, decodeClockMessage(bytes))),
        topics.onMessage(meshTopic(site, name, 'time'), (payload) => {
          if (!isSealed(payload)) return;
          const sealed = unseal(key, payload);
          const isOurs = sealed !== undefined && sealed.site === site && sealed.to === name;
          listener(isOurs ? sealed.from : '?', isOurs ? sealed.message : undefined);
        }),
      ];
      return () => {
        for (const stop of stops) stop();
      };
    },
  };
}
