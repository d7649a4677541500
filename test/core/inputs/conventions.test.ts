import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { createInputRouter, createInputs, inputsSchema } from '../../../core/inputs/index.ts';
import { cases } from '../../support/tier.ts';
import { decoder, NOW_MS, summary } from './support.ts';

const split = (line: string): [string, string] => [line.replace(/ .*/, ''), line.replace(/^\S+ ?/, '')];
const blocks = readFileSync(new URL('messages.txt', import.meta.url), 'utf8')
  .trim()
  .split('\n\n')
  .slice(1)
  .map((block) => block.split(/\n(?!>)/).map((message) => message.split('\n> ').map(split)));
const messages = blocks.flat().map(([message]) => message!);
const routeOf = createInputRouter(inputsSchema.parse({}));

test.each(blocks.map((block) => [routeOf(block[0]![0]![0])?.input, block] as const))('decodes %s', (_input, block) => {
  const decode = decoder();
  for (const [message, ...results] of block) {
    const expected = results.map(([device, json]) => [device, json === '' ? undefined : JSON.parse(json)]);
    expect.soft(summary(decode(...message!)), message!.join(' ')).toEqual(expected);
  }
});

test('routes no command, bridge, configuration or unrelated topic', () => {
  const topics = `cmnd/a/POWER stat/a/STATUS5 tele/a/INFO2 tasmota/discovery/AA/sensors zigbee2mqtt/bridge/logging
    zigbee2mqtt/a/set zigbee2mqtt/a/b/set/state zigbee2mqtt/a/get porch/debug porch/switch/a/command homeassistant/status
    homeassistant/sensor/a/state homeassistant/sensor/lattice_home_a/b/config shellies/announce shellies/command
    shellies/s/relay/0/command shellies/s/light/0/set shellies/s/settings plug/rpc plug/command/switch:0 rtl_433/pi/states
    home/omg/commands/MQTTtoBT/config home/omg/BTtoMQTT v3/app/devices/d/join v3/app/devices/d/down/push
    application/1/device/02005e1000e00001/command/down homie/h/a/b/set homie/h/a/$name homie/5/h/a/b/$target
    homie/$broadcast/a/b spBv1.0/g/NCMD/n spBv1.0/STATE/host chat/room/1 $SYS/status`.split(/\s+/);
  expect(topics.filter(routeOf)).toEqual([]);
});

test.each([
  ['tele/a/SENSOR', 'stat/a/POWER'],
  ['a/sensor/b/state', 'homeassistant/sensor/a/b/config'],
  ['spBv1.0/g/DDATA/a/b', 'spBv1.0/g/NDEATH/a'],
  ['homie/5/a/b/c', 'homie/5/a/$description'],
])('gives %s and %s one shard key', (...topics) => {
  expect(topics.map((topic) => routeOf(topic)?.key)).toEqual(['a', 'a']);
});

test('ignores the empty payload that clears a retained message', () => {
  expect(messages.flatMap(([topic]) => decoder()(topic, ''))).toEqual([]);
});

test.each([
  ['2026-01-01T00:59:58', NOW_MS - 2_000],
  ['2025-12-31T18:50:00', NOW_MS - 600_000],
  ['2026-01-01T00:00:00+01:00', NOW_MS - 3_600_000],
  ['1970-01-01T00:00:05', undefined],
])("reads Tasmota's time %s", (Time, tsMs) => {
  expect(decoder()('tele/a/SENSOR', { Time, a: 1 })[0]!.reading!.tsMs).toBe(tsMs);
});

test('applies an earlier availability with the first reading', () => {
  const decode = decoder();
  decode('porch/status', 'offline');
  expect(decode('porch/sensor/a/state', 1)).toMatchObject([{ availability: 'offline' }]);
});

test("keeps one account's units from another's readings", () => {
  const decode = decoder();
  decode('homie/h/air/temperature/$unit', '°F', { account: 'other' });
  expect(summary(decode('homie/h/air/temperature', 50))).toEqual([['h', { 'air.temperature': 50 }]]);
});

test('is deterministic and throws only coded errors', async () => {
  const mutated = fc
    .tuple(fc.constantFrom(...messages), fc.nat(12), fc.oneof(fc.json({ maxDepth: 2 }), fc.constant('{"toString":1}')))
    .map(([[topic, payload], index, json]) => {
      let at = 0;
      const text = payload.replace(/(?<=":)("[^"]*"|[\w.-]+|\{[^{}]*\})/g, (value) => (at++ === index ? json : value));
      return { topic, payload: Buffer.from(text === payload ? json : text) };
    });
  const topics = fc.oneof(fc.constantFrom(...messages.map(([topic]) => topic)), fc.constant('spBv1.0/g/NBIRTH/n'));
  const outcomeOf = (message: { topic: string; payload: Uint8Array }): unknown => {
    try {
      return createInputs(inputsSchema.parse({}))({ ...message, receivedMs: NOW_MS, account: '' });
    } catch (error) {
      if (error instanceof LatticeError) return error.code;
      throw error;
    }
  };
  await fc.assert(
    fc.property(fc.oneof(mutated, fc.record({ topic: topics, payload: fc.uint8Array() })), (message) => {
      expect(outcomeOf(message)).toEqual(outcomeOf(message));
    }),
    { seed: 1, numRuns: cases(3_000) },
  );
});

test.each<[string, (fields: object) => object]>([
  ['tele/a/SENSOR', (fields) => ({ SML: fields, ENERGY: { Power: 0 } })],
  ['zigbee2mqtt/a', (fields) => fields],
  ['shelly/status/switch:0', (fields) => fields],
  ['rtl_433/pi/events', (fields) => ({ model: 'm', ...fields })],
  ['home/g/BTtoMQTT/a', (fields) => ({ model_id: 'm', ...fields })],
  ['v3/a/devices/d/up', (fields) => ({ uplink_message: { decoded_payload: fields } })],
])('stores every number on %s, also where names compete', async (topic, wrap) => {
  const names = 'temperature Temperature tempc tC temperature_C local_temperature Power power apower a a.a 温度'.split(
    ' ',
  );
  await fc.assert(
    fc.property(fc.shuffledSubarray(names, { minLength: 1 }), (keys) => {
      const fields = Object.fromEntries(keys.map((key, at) => [key, at + 1]));
      const { metrics } = decoder()(topic, wrap(fields))[0]!.reading!;
      expect(Object.values(metrics)).toEqual(expect.arrayContaining(Object.values(fields)));
    }),
    { seed: 1 },
  );
});

test.each([
  [0, true, undefined],
  [0, false, 0],
  [15, true, 15],
])("reads a Shelly's battery level %i with external power %s as %s", (percent, present, stored) => {
  const status = { id: 0, battery: { V: 0.43, percent }, external: { present } };
  const [update] = decoder()('shellyplusht/status/devicepower:0', status);
  expect(update?.reading?.metrics['battery']).toBe(stored);
});
