import { meshTopic } from '../../../core/protocol/index.ts';
import type { GatewayIdentity, Transport, Unsubscribe } from '../../cluster/transport/index.ts';
import { type ClockMessage, decodeClockMessage, encodeClockMessage } from '../core/index.ts';
import { isSealed, messageKey, seal, unseal } from './sealed.ts';

/** Brings the messages of master and members. Undefined in place of a message: what came was none. */
export interface ClockCarrier {
  send(to: string, message: ClockMessage): void;
  onMessage(listener: (from: string, message: ClockMessage | undefined) => void): Unsubscribe;
}

/** MQTT as far as the clock needs it. */
export interface TimeTopics {
  /** QoS 0; false when it was not sent, as without a connection. */
  publish(topic: string, payload: Uint8Array): boolean;
  /** All that comes for a topic. */
  onMessage(topic: string, listener: (payload: Uint8Array) => void): Unsubscribe;
}

const CHANNEL = 'clock';

export interface ClockCarrierOptions {
  own: GatewayIdentity;
  siteKey: string;
  transport: Pick<Transport, 'isUp' | 'send' | 'onFrame'>;
  topics: TimeTopics;
}

/** Over the connection with another gateway, which proves who sent what; sealed, through the brokers, while there is none. */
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
