import { describe, expect, it } from 'vitest';
import { createInputRouter, createInputs, descriptorOf, inputsSchema } from '../../../../core/inputs/index.ts';
import { unreadTest } from '../../../../core/inputs/unread-topics.ts';
import { decodeMessage, deviceMetaSchema, filterMatches } from '../../../../core/protocol/index.ts';
import { offeredTimer } from '../../../../gateway/features/automations/core/timer.ts';
import { outputsOf, type Switchable, switchOf } from '../../../../gateway/features/automations/switches.ts';

const config = inputsSchema.parse({ aliases: { z2m: 'zigbee2mqtt' } });

/** The device that these messages describe. */
function deviceOf(...messages: [topic: string, text: string][]): Switchable {
  const options = { site: 'home', timeZone: 'UTC', inputs: createInputs(config) };
  const entry: Switchable = { device: '', metrics: {} };
  for (const [topic, text] of messages) {
    const message = { topic, payload: Buffer.from(text), receivedMs: 1_800_000_000_000, account: '' };
    const {
      device,
      input,
      address = entry.address,
      reading,
    } = decodeMessage(message, options)[0] ?? expect.unreachable();
    Object.assign(entry, { device, input, address, metrics: { ...entry.metrics, ...reading?.metrics } });
  }
  return entry;
}

function commandOf(entry: Switchable, channel?: string) {
  const found = switchOf(entry, channel);
  return found.kind === 'publish' ? found.command : expect.unreachable();
}

const rpc = (src: string, method: string, id: number) =>
  JSON.stringify({ id: 1, src, method, params: { id, on: true } });
const notify = (params: object) => JSON.stringify({ method: 'NotifyStatus', params });
const zigbee = (node: object) => JSON.stringify({ ZbReceived: { '0x1234': { Device: '0x1234', Power: 0, ...node } } });

describe('switch commands', () => {
  it.each([
    ['tele/plug/STATE', '{"POWER":"OFF"}', undefined, 'cmnd/plug/POWER', 'ON'],
    ['tele/plug/LWT', 'Online', undefined, 'cmnd/plug/POWER', 'ON'],
    ['tele/plug/SENSOR', '{"ENERGY":{"Power":3}}', undefined, 'cmnd/plug/POWER', 'ON'],
    ['tele/strip/STATE', '{"POWER1":"OFF","POWER2":"OFF"}', '1', 'cmnd/strip/POWER', 'ON'],
    ['tele/strip/STATE', '{"POWER1":"OFF","POWER2":"OFF"}', '2', 'cmnd/strip/POWER2', 'ON'],
    ['Big Plug/stat/POWER', 'OFF', undefined, 'Big Plug/cmnd/POWER', 'ON'],
    ['farm/stat/barn/pump/POWER', 'OFF', undefined, 'farm/cmnd/barn/pump/POWER', 'ON'],
    ['tele/zb/SENSOR', zigbee({ Name: 'lamp' }), undefined, 'cmnd/zb/ZbSend', '{"Device":"lamp","Send":{"Power":1}}'],
    [
      'tele/zb/1234/SENSOR',
      zigbee({ Endpoint: 2 }),
      undefined,
      'cmnd/zb/ZbSend',
      '{"Device":"0x1234","Endpoint":2,"Send":{"Power":1}}',
    ],
    ['stat/plug/RESULT', '{"POWER":"AUS"}', undefined, 'cmnd/plug/POWER', 'ON'],
    ['shellies/rgbw/color/0', 'off', undefined, 'shellies/rgbw/color/0/command', 'on'],
    ['shellies/rgbw/white/2', 'off', undefined, 'shellies/rgbw/white/2/command', 'on'],
    [
      'led/status/rgbw:0',
      '{"id":0,"output":false,"apower":0}',
      undefined,
      'led/rpc',
      rpc('led/lattice', 'RGBW.Set', 0),
    ],
    ['shellies/one/relay/0', 'off', undefined, 'shellies/one/relay/0/command', 'on'],
    ['shellies/two/relay/1', 'off', 'relay_2', 'shellies/two/relay/1/command', 'on'],
    ['shellies/dim/light/0', 'off', undefined, 'shellies/dim/light/0/command', 'on'],
    [
      'barn/fan/status/switch:0',
      '{"id":0,"output":false}',
      undefined,
      'barn/fan/rpc',
      rpc('barn/fan/lattice', 'Switch.Set', 0),
    ],
    ['pro/events/rpc', notify({ 'switch:3': { output: false } }), '4', 'pro/rpc', rpc('pro/lattice', 'Switch.Set', 3)],
    [
      'dim/events/rpc',
      notify({ 'light:1': { output: false } }),
      undefined,
      'dim/rpc',
      rpc('dim/lattice', 'Light.Set', 1),
    ],
    ['zigbee2mqtt/Barn/Fan plug', '{"state":"OFF"}', undefined, 'zigbee2mqtt/Barn/Fan plug/set', '{"state":"ON"}'],
    ['zigbee2mqtt/plug/state', 'OFF', undefined, 'zigbee2mqtt/plug/set', '{"state":"ON"}'],
    ['z2m/wall', '{"state_left":"OFF","state_right":"ON"}', 'left', 'z2m/wall/set', '{"state_left":"ON"}'],
    ['node/switch/water_pump/state', 'OFF', 'water_pump', 'node/switch/water_pump/command', 'ON'],
    ['esphome/node/fan/vent/state', 'OFF', undefined, 'esphome/node/fan/vent/command', 'ON'],
    ['node/light/grow/state', '{"state":"OFF"}', 'grow', 'node/light/grow/command', '{"state":"ON"}'],
  ])('follow from a message on %s (%s, channel %s)', (stateTopic, state, channel, topic, payload) => {
    const command = commandOf(deviceOf([stateTopic, state]), channel);
    expect(command(true)).toEqual({ topic, payload });
    const off = payload.replace(
      /ON|\bon$|true|1(?=\}\})/,
      (on) => ({ ON: 'OFF', on: 'off', true: 'false', 1: '0' })[on] as string,
    );
    expect(command(false)).toEqual({ topic, payload: off });
    expect(createInputRouter(config)(topic), 'a command is not a reading').toBeUndefined();
  });

  it("lets a Shelly respond within its account's topics", () => {
    const command = commandOf(deviceOf(['fan/status/switch:0', '{"id":0,"output":true}']));
    expect(descriptorOf('shelly-gen2').publish).toContain('%u/#');
    expect(JSON.parse(command(true).payload).src).toMatch(/^fan\//);
  });

  it.each([
    ['tele/home/cellar/zb', 'cmnd/home/cellar/zb'],
    ['tele/home/cellar/zb/1234', 'cmnd/home/cellar/zb'],
    ['tele/home/cellar/zb/1234_1', 'cmnd/home/cellar/zb'],
    ['tele/home/zb/heat_mat_2', 'cmnd/home/zb'],
    ['farm/tele/barn/zb', 'farm/cmnd/barn/zb'],
    ['farm/zb/1234/tele', 'farm/zb/cmnd'],
    ['tele/1234', 'cmnd/1234'],
  ])('reach the Zigbee bridge that publishes under %s', (from, to) => {
    const command = commandOf(deviceOf([`${from}/SENSOR`, zigbee({ Name: 'heat mat 2' })]));
    expect(command(true).topic).toBe(`${to}/ZbSend`);
  });

  it.each(['restart', 'barn_restart', 'restart__safe_mode_', 'shutdown', 'factory_reset'])(
    "reach ESPHome's %s switch only by name",
    (id) => {
      const state: [string, string] = [`node/switch/${id}/state`, 'OFF'];
      expect(() => switchOf(deviceOf(state))).toThrow('has not reported an output');
      const node = deviceOf(state, ['node/switch/preset/state', 'OFF']);
      expect([outputsOf(node), switchOf(node).output]).toEqual([['switch.preset'], 'switch.preset']);
      expect(switchOf(node, id).output).toBe(`switch.${id}`);
    },
  );

  it('names an output alike in every spelling', () => {
    const strip = deviceOf(['stat/strip/POWER1', 'ON'], ['stat/strip/POWER2', 'ON']);
    expect(outputsOf(strip)).toEqual(['relay', 'relay_2']);
    expect(['2', 'relay_2'].map((channel) => switchOf(strip, channel).output)).toEqual(['relay_2', 'relay_2']);
    expect(() => switchOf(strip)).toThrow('several outputs; choose from strip:relay, strip:relay_2');
    expect(() => switchOf(strip, '3')).toThrow('no output "3"');
  });

  it("needs the name of a shim's output", () => {
    const pi = {
      device: 'pi',
      metrics: {},
      meta: deviceMetaSchema.parse({ name: 'pi', manufacturer: 'lattice-shim' }),
    };
    expect(switchOf(pi, 'fan')).toEqual({ kind: 'gpio', output: 'fan' });
    expect(() => switchOf(pi)).toThrow('pi:fan');
  });

  it('does not take the output of a device that has sent no reading for a GPIO', () => {
    const plug = { device: 'plug', metrics: {}, meta: deviceMetaSchema.parse({ name: 'Plug' }) };
    for (const channel of ['relay', undefined]) expect(() => switchOf(plug, channel)).toThrow('sent no reading yet');
    expect(switchOf({ ...plug, metrics: { temperature: 3 } }, 'fan').kind).toBe('gpio');
  });

  it.each([
    ['tele/probe/SENSOR', '{"DS18B20":{"Temperature":3}}', 'has not reported an output'],
    ['zigbee2mqtt/blind', '{"state":"STOP"}', 'has not reported an output'],
    ['blind/status/cover:0', '{"id":0,"state":"open","apower":0}', 'has not reported an output'],
    ['stat/valve/POWER', 'Zu', 'unknown word'],
    ['homie/box/air/temperature', '3', 'no switch commands'],
  ])('are refused for %s', (topic, payload, reason) => {
    expect(() => switchOf(deviceOf([topic, payload]))).toThrow(reason);
  });
});

describe('firmware timers', () => {
  function timerOf(topic: string, state: string, meta = {}) {
    const entry = { ...deviceOf([topic, state]), meta: deviceMetaSchema.parse({ name: 'plug', ...meta }) };
    const { output, command } = switchOf(entry);
    const commands = { on: command(true), off: command(false) };
    return offeredTimer({ device: entry.device, ownName: entry.device, output, commands }, entry, 90_000);
  }
  const timedOn = ['{"state":"ON"}', '{"state":"ON","on_time":90,"off_wait_time":0}'];
  const flipBack = '{"id":1,"src":"plug/lattice","method":"Switch.Set","params":{"id":1,"on":true,"toggle_after":90}}';

  it.each([
    ['tasmota', 'stat/plug/POWER', 'OFF', 'cmnd/plug/TimedPower1', ['90000'], ['']],
    ['tasmota', 'stat/plug/POWER2', 'OFF', 'cmnd/plug/TimedPower2', ['90000'], ['']],
    ['shelly-gen2', 'plug/status/switch:1', '{"id":1,"output":false}', 'plug/rpc', [flipBack], []],
    ['zigbee2mqtt', 'zigbee2mqtt/plug', '{"state":"OFF"}', 'zigbee2mqtt/plug/set', timedOn, []],
    ['zigbee2mqtt', 'zigbee2mqtt/plug', '{"state_top_left":"OFF"}', 'zigbee2mqtt/plug/top_left/set', timedOn, []],
  ] as const)("of %s use the account's topics (%s %s)", (kind, stateTopic, state, topic, on, release) => {
    expect(timerOf(stateTopic, state, { software: '13.4.0(tasmota)' })).toMatchObject({
      on: on.map((payload) => ({ topic, payload })),
      release: release.map((payload) => ({ topic, payload })),
    });
    expect(descriptorOf(kind).subscribe.some((filter) => filterMatches(filter.replace('%u', 'plug'), topic))).toBe(
      true,
    );
    expect([createInputRouter(config)(topic), unreadTest(config)(topic)]).toEqual([undefined, false]);
  });

  it.each([
    ['stat/plug/POWER', 'OFF', { software: '13.3.0(tasmota)' }],
    ['stat/plug/POWER', 'OFF', { software: '9.5.0(lite)' }],
    ['tele/zb/SENSOR', zigbee({}), {}],
    ['shellies/one/relay/0', 'off', {}],
    ['node/switch/pump/state', 'OFF', {}],
    ['zigbee2mqtt/plug', '{"state":"OFF"}', { manufacturer: 'TuYa' }],
    ['zigbee2mqtt/plug', '{"state":"OFF"}', { model: 'TS011F_plug_1' }],
    ['zigbee2mqtt/plug', '{"state":"OFF"}', { manufacturer: 'Nous', model: 'A1Z', zigbeeModel: 'Zbeacon/TS011F' }],
    ['zigbee2mqtt/plug', '{"state":"OFF"}', { manufacturer: 'Lidl', zigbeeModel: '_TZ3000_kdi2o9m6/plug' }],
  ])('are not offered for %s %s %j', (topic, state, meta) => {
    expect(timerOf(topic, state, meta)).toBeUndefined();
  });
});
