import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import type { ForeignTopics } from '../../core/device/link/index.ts';
import type { Values } from '../../core/protocol/index.ts';
import type { Board, Firmware } from './firmware.ts';

/* https://www.zigbee2mqtt.io/guide/usage/mqtt_topics_and_messages.html */

const requestSchema = z.record(z.string(), z.unknown());

export const zigbee2mqtt = { topics, encode, firmware };

function topics(device: string): ForeignTopics {
  const state = `zigbee2mqtt/${device}`;
  const [online, offline] = ['{"state":"online"}', '{"state":"offline"}'];
  const filters = ['set/#', '+/set', 'get'].map((path) => `${state}/${path}`);
  return { state, availability: `${state}/availability`, online, offline, filters };
}

function encode(_tsMs: number, values: Values, keys?: ReadonlyMap<string, string>): string {
  const json: Record<string, unknown> = { linkquality: 120 };
  for (const [name, value] of Object.entries(values)) {
    const key = keys?.get(name);
    json[key ?? name] = key === undefined || value === null ? value : value ? 'ON' : 'OFF';
  }
  return JSON.stringify(json);
}

/** Obeys `set`, with `on_time`, and `get`. A single switch is `state`, and each of several is an endpoint: `state_NAME`. */
function firmware(device: string, board: Board): Firmware {
  const keys = new Map(
    [...board.switches.keys()].map((name) => [name, board.switches.size > 1 ? `state_${name}` : 'state']),
  );
  const states = new Map(board.switches);
  const timers = new Map<string, { cancel(): void }>();
  const set = (name: string, isOn: boolean): void =>
    board.setSwitch(name, isOn, () => {
      states.set(name, isOn);
      board.report();
    });
  return {
    topics: topics(device),
    encode: (tsMs, values) => encode(tsMs, values, keys),
    storedNames: keys,
    onReading(values) {
      for (const name of keys.keys()) if (typeof values[name] === 'boolean') states.set(name, values[name]);
    },
    onMessage(topic, payload) {
      const path = topic.slice(`zigbee2mqtt/${device}/`.length);
      if (path === 'get') return board.report();
      const [, endpoint, attribute] = /^(?:([^/]+)\/)?set(?:\/(.+))?$/.exec(path) ?? [];
      const request = tryParseJson(payload, requestSchema) ?? {
        [attribute ?? 'state']: Buffer.from(payload).toString(),
      };
      for (const [name, key] of keys) {
        const word = String(request[key === `state_${endpoint}` ? 'state' : key]).toUpperCase();
        if (!['ON', 'OFF', 'TOGGLE'].includes(word)) continue;
        const isOn = word === 'TOGGLE' ? states.get(name) === false : word === 'ON';
        const onMs = 1_000 * Number(request['on_time']);
        if (!isOn || onMs > 0) timers.get(name)?.cancel();
        if (isOn && onMs > 0)
          timers.set(
            name,
            board.setTimer(onMs, () => set(name, false)),
          );
        set(name, isOn);
      }
    },
  };
}
