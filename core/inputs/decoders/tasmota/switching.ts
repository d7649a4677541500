import type { RoutedMessage } from '../../decoder.ts';
import type { Switching } from '../../descriptor.ts';

/* https://tasmota.github.io/docs/Commands/#control */

/** Separates a Zigbee bridge's topic from its device, since no topic may contain it. */
const NODE = '#';

function commandPrefix({ topic, path }: RoutedMessage): string {
  return topic.slice(0, -path.length).replace(/(^|\/)(?:tele|stat)\//, '$1cmnd/');
}

/** Tasmota can add the Zigbee device to the topic (SetOption89), but takes commands only on the bridge's own. */
export function zigbeeAddress(message: RoutedMessage, node: string): string {
  const { name = message.key } = message.captures;
  return commandPrefix(message).replace(`cmnd/${name}/`, () => `cmnd/${message.key}/`) + NODE + node;
}

export const tasmotaSwitching: Switching = {
  outputs: /^relay(?:_\d+)?$/,
  mainOutput: 'relay',
  addressOf: commandPrefix,
  defaultAddress: (device) => `cmnd/${device}/`,
  command(address, output, isOn) {
    const index = output.slice('relay_'.length);
    const at = address.indexOf(NODE);
    if (at < 0) return { topic: `${address}POWER${index}`, payload: isOn ? 'ON' : 'OFF' };
    const request = {
      Device: address.slice(at + 1),
      Endpoint: Number(index) || undefined,
      Send: { Power: Number(isOn) },
    };
    return { topic: `${address.slice(0, at)}ZbSend`, payload: JSON.stringify(request) };
  },
};
