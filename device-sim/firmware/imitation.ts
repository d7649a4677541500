import type { Imitation, Publish, RunningDevice } from '../../core/device/definition/index.ts';
import { bytesOf, type Firmware, type Send } from './firmware.ts';

/** The firmware that a definition describes under `imitate`. */
export function imitatedFirmware(imitation: Imitation, device: RunningDevice, onEncoded: Send): Firmware {
  const { topic: state, availability, subscribe: filters, retain } = imitation;
  const { topic = '', online = '', offline = '' } = availability ?? {};
  const publishTo =
    (send: Send): Publish =>
    (to, payload, options) => {
      if (!/^[^#+\0]+$/.test(to)) throw new Error(`"${to}" is not a topic to publish to`);
      send(to, bytesOf(payload), options?.retain);
    };
  return {
    topics: { state, availability: topic, online, offline, filters },
    isRetained: retain,
    encode(_tsMs, values) {
      const payload = device.run(() => bytesOf(imitation.payload ? imitation.payload(values) : values));
      onEncoded(state, payload);
      return payload;
    },
    onConnect: (send) => imitation.onConnect && device.runDetached(() => imitation.onConnect?.(publishTo(send))),
    onMessage(from, payload, send) {
      const message = { topic: from, payload, text: Buffer.from(payload).toString() };
      device.runDetached(() => imitation.onMessage?.(message, publishTo(send)));
    },
  };
}
