import { meshTopic } from '../../../core/protocol/index.ts';
import type { Unsubscribe } from '../../cluster/transport/index.ts';
import { isSealed } from '../messages/index.ts';
import { CarriedProbes, type CarriedProbesOptions } from './carried-probes.ts';

export interface MqttProbesOptions extends CarriedProbesOptions {
  /** Publishes at QoS 0, so nothing is resent late. Returns false if not sent, e.g. while disconnected. */
  publish: (topic: string, payload: Uint8Array) => boolean;
  onMessage: (topic: string, listener: (payload: Uint8Array) => void) => Unsubscribe;
}

/** Probes through the brokers. Each gateway receives probes and replies on its topic `mesh/v1/{site}/{gateway}/time`. */
export class MqttProbes extends CarriedProbes {
  constructor(options: MqttProbesOptions) {
    const { own, publish, onMessage } = options;
    const ownTopic = meshTopic(own.site, own.name, 'time');
    super(options, {
      path: 'mqtt',
      send: (peer, bytes) => publish(meshTopic(own.site, peer, 'time'), bytes),
      onPacket: (listener) =>
        onMessage(ownTopic, (payload) => {
          // Skip the clock sync protocol's other messages (ask, report, adjust), which share this topic with probes.
          if (isSealed(payload)) return;
          listener({ bytes: Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength), address: ownTopic });
        }),
    });
  }
}
