import { expect, test } from 'vitest';
import { decoder, summary } from './support.ts';

const EVENT = { model: 'Nexus-TH', channel: 1, id: 7, temperature_C: 4.5 };
const EVENTS = ['rtl_433', 'rtl_433/Nexus-TH/7', 'rtl_433/pi/events', 'rtl_433/ab-rtl433/devices/Nexus-TH/1/7'];
const DEVICES = [
  ['rtl_433/ab-rtl433/devices/Nexus-TH/1/7', 'Nexus-TH.1.7'],
  ['rtl_433/devices/Nexus-TH/7', 'Nexus-TH.7'],
  ['rtl_433/Nexus-TH/7', 'Nexus-TH.7'],
  ['rtl_433/7', '7'],
];

test.each(DEVICES)('stores the fields under %s, unless an event had them', (base, device) => {
  expect(summary(decoder()(`${base}/temperature_C`, '4.5'))).toEqual([[device, { temperature: 4.5 }]]);
  for (const topic of EVENTS) {
    const decode = decoder();
    expect(summary(decode(topic, EVENT))).toEqual([['Nexus-TH.1.7', { temperature: 4.5 }]]);
    decode(topic, { ...EVENT, id: 8, temperature_C: 9 });
    expect([...decode(`${base}/temperature_C`, '4.5'), ...decode(`${base}/id`, '7')]).toEqual([]);
  }
});

test("stores another sensor's equal value, and rejects a field without a sensor", () => {
  const decode = decoder({ aliases: { 'home/radio': 'rtl_433' } });
  decode('home/radio/events', EVENT);
  expect(decode('home/radio/Nexus-TH/9/temperature_C', '4.5')).toHaveLength(1);
  expect(() => decode('rtl_433/humidity', '40')).toThrow('names no sensor');
});
