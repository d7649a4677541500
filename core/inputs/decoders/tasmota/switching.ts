import type { RoutedMessage } from '../../decoder.ts';
import type { Switching } from '../../descriptor.ts';

/* https://tasmota.github.io/docs/Commands/#control */

/** Separates a Zigbee bridge's topic from its device, since no topic may contain it. */
const NODE = '#';
const BEFORE_TIMED_POWER = /^(?:\d|1[0-2]|13\.[0-3])\./;

export function commandPrefix({ topic, path }: RoutedMessage): string {
  return topic.slice(0, -path.length).replace(/(^|\/)(?:tele|stat)\//, '$1cmnd/');
}

/**
 * The command address of the Zigbee device `node` behind a Tasmota bridge. With SetOption89, the bridge appends the device's short address
 * or name, and its endpoint, to the topic on which it reports. That suffix is removed, since the bridge takes commands only without it.
 */
export function zigbeeAddress(message: RoutedMessage, node: string, shortAddress: string): string {
  const prefix = commandPrefix(message);
  const tail = prefix.endsWith('/cmnd/') ? '/cmnd/' : '/';
  const head = prefix.slice(0, -tail.length);
  for (const level of [shortAddress.replace(/^0x/, ''), node.replace(/[ +#]/g, '_'), node]) {
    const whole = [head, head.replace(/_\d+$/, '')].find((each) => each.endsWith(`/${level}`));
    const bridge = whole?.slice(0, -level.length - 1);
    if (bridge !== undefined && !/(?:^|\/)cmnd$/.test(bridge)) return bridge + tail + NODE + node;
  }
  return prefix + NODE + node;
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
  // Uses Tasmota's TimedPower command. Its other auto-off command, PulseTime, overwrites the user's saved setting, and with `PowerOnState
  // 5` switches the relay on instead of off when it expires.
  timer(address, output, seconds, { software }) {
    if (address.includes(NODE) || BEFORE_TIMED_POWER.test(software ?? '')) return undefined;
    const topic = `${address}TimedPower${output.slice('relay_'.length) || 1}`;
    return {
      on: [{ topic, payload: String(Math.round(seconds * 1_000)) }],
      release: [{ topic, payload: '' }],
      ...(!/^\d+\.\d/.test(software ?? '') && { needs: 'Tasmota 13.4 or later' }),
      caveat:
        'The timer needs Tasmota 13.4 or later; an older plug stays off. A restart clears it, so set PowerOnState 0 on the plug.',
    };
  },
};
