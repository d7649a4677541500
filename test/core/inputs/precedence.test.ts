import { describe, expect, it } from 'vitest';
import { draftRule, inputsSchema } from '../../../core/inputs/index.ts';
import { decoder, summary } from './support.ts';

const draft = (request) =>
  draftRule(request, { config: inputsSchema.parse({}), added: [], seen: [], fieldsOf: () => [] });
const hub = { account: 'hub' };

describe('a rule with wildcards', () => {
  it.each([
    [{ topic: '{device}/{metric}' }, 'zigbee2mqtt/freezer', { temperature: -18 }],
    [{ topic: '{device}/{metric}', format: 'value' }, 'zigbee2mqtt/freezer', { temperature: -18 }],
    [{ topic: '+/#', format: 'json' }, 'zigbee2mqtt/freezer', { temperature: -18 }],
    [{ topic: 'tele/{device}/{metric}' }, 'tele/freezer/SENSOR', { DS18B20: { Temperature: -18 } }],
    [{ topic: '{device}/{a}/{b}/{c}', format: 'value' }, 'freezer/sensor/temperature/state', '-18'],
  ])('leaves a decoder its topics: %j', (request, topic, payload) =>
    expect(summary(decoder({ rules: [draft(request)] })(topic, payload))).toEqual([['freezer', { temperature: -18 }]]),
  );

  it("reads every other topic, and a `status` that is not a decoder's", () => {
    const decode = decoder({ rules: [draft({ topic: '{device}/{metric}', format: 'value' })] });
    expect(summary(decode('boiler/flow', '61', hub))).toEqual([['boiler', { flow: 61 }]]);
    expect(summary(decode('boiler/status', 'heating', hub))).toEqual([['boiler', { status: 'heating' }]]);
    const deeper = decoder({ rules: [draft({ topic: '{device}/{group}/{metric}' })] });
    expect(summary(deeper('boiler/status/switch:0', '21.5'))).toEqual([['boiler', { 'status.switch:0': 21.5 }]]);
    decode('mote/sensor/temperature/state', '4', hub);
    expect(summary(decode('mote/status', 'offline', hub))).toEqual([['mote', 'offline']]);
  });

  it('leaves discovery the topics that it announces', () => {
    const decode = decoder({ rules: [draft({ topic: '{device}/{metric}' })] });
    const config = {
      name: 'Temperature',
      state_topic: 'a1/state',
      device_class: 'temperature',
      unit_of_measurement: '°C',
      device: { name: 'freezer', identifiers: ['freezer'] },
    };
    decode('homeassistant/sensor/freezer/t/config', config, hub);
    expect(summary(decode('a1/state', '-18', hub))).toEqual([['freezer', { temperature: -18 }]]);
    expect(summary(decode('a2/state', '3', hub))).toEqual([['a2', { state: 3 }]]);
  });

  it.each([
    [{ topic: 'zigbee2mqtt/+', format: 'json', metric: 'own' }, 'zigbee2mqtt/freezer'],
    [{ topic: '{device}/sensor/own/state', format: 'json', metric: 'own' }, 'freezer/sensor/own/state'],
  ])('replaces a decoder on request: %j', (request, topic) =>
    expect(summary(decoder({ rules: [draft(request)] })(topic, { a: 1 }))).toEqual([['freezer', { 'own.a': 1 }]]),
  );

  it('keeps the topics that it had, if an earlier release added it', () => {
    const decode = decoder({ rules: [{ topic: '{device}/{metric}' }] });
    expect(summary(decode('zigbee2mqtt/freezer', { a: 1 }))).toEqual([['zigbee2mqtt', { 'freezer.a': 1 }]]);
  });
});
