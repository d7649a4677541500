import { expect, it } from 'vitest';
import { type Level, parseThreshold, samplesIn, verdictOf } from '../../../../../gateway/features/alerts/core/index.ts';
import { decoder } from '../../../../core/inputs/support.ts';

type Message = [topic: string, payload: unknown];

/** Decodes the messages into a device's live state, and evaluates the alert condition `when` on that state. */
function level(when: string, messages: Message[]): Level | undefined {
  const decode = decoder();
  const entry = { metrics: {}, units: {}, labels: {}, roles: {} };
  for (const { reading, input } of messages.flatMap(([topic, body]) => decode(topic, body))) {
    for (const key of ['metrics', 'units', 'labels', 'roles'] as const) Object.assign(entry[key], reading?.[key]);
    Object.assign(entry, { input });
  }
  return verdictOf(parseThreshold(when), undefined, (input) => samplesIn(entry, input)).level;
}

const discovery =
  (platform: string, config: object) =>
  (body: unknown): Message[] => [
    [
      `homeassistant/${platform}/door/x1/config`,
      { state_topic: 'door/x1', unique_id: 'x1', device: { identifiers: ['door'], name: 'door' }, ...config },
    ],
    ['door/x1', body],
  ];
const SOURCES = {
  zigbee2mqtt: (body) => [['zigbee2mqtt/door', { linkquality: 60, ...body }]],
  rtl_433: (body) => [['rtl_433/pi/events', { model: 'Fineoffset-WH51', id: 7, moisture: 30, ...body }]],
  shelly1: (body) => [['shellies/shellyht-58F736/sensor/battery', body]],
  shelly2: (battery) => [
    ['shellyplusht-08b61fcc/status/devicepower:0', { id: 0, battery, external: { present: false } }],
  ],
  tasmota: (body) => [['tele/bridge/SENSOR', { ZbReceived: { '0x1234': { Device: '0x1234', ...body } } }]],
  ttn: (body) => [
    [
      'v3/farm@ttn/devices/probe/up',
      { end_device_ids: { device_id: 'probe' }, uplink_message: { decoded_payload: body } },
    ],
  ],
  chirpstack: (object) => [
    [
      'application/1/device/a84041000181c61d/event/up',
      { deviceInfo: { deviceName: 'probe', devEui: 'a84041000181c61d' }, object },
    ],
  ],
  esphome: (body) => [['probe/sensor/battery_voltage/state', body]],
  esphomePlain: (body) => [['probe/sensor/battery/state', body]],
  flag: discovery('binary_sensor', { device_class: 'battery' }),
  percent: discovery('sensor', { device_class: 'battery', unit_of_measurement: '%' }),
  volts: discovery('sensor', { name: 'Battery voltage', device_class: 'voltage', unit_of_measurement: 'V' }),
  batteryInVolts: discovery('sensor', { name: 'Battery', device_class: 'battery', unit_of_measurement: 'V' }),
} satisfies Record<string, (body: object) => Message[]>;

it.each<[keyof typeof SOURCES, good: unknown, low: unknown, isPercent?: true]>([
  ['zigbee2mqtt', { battery: 100, battery_low: false }, { battery: 100, battery_low: true }],
  ['zigbee2mqtt', { battery: 65, voltage: 2_900 }, { battery: 3.5, voltage: 2_800 }, true],
  ['zigbee2mqtt', { voltage: 3_005 }, { voltage: 2_400 }],
  ['zigbee2mqtt', { battery_state: 'middle' }, { battery_state: 'low' }],
  ['rtl_433', { battery_ok: 1 }, { battery_ok: 0 }],
  ['rtl_433', { battery_ok: 0.889, battery_mV: 1_500 }, { battery_ok: 0.111, battery_mV: 800 }],
  ['rtl_433', { battery_mV: 1_500 }, { battery_mV: 1_100 }],
  ['rtl_433', { battery: 'OK' }, { battery: 'LOW' }],
  ['tasmota', { BatteryVoltage: 3, LinkQuality: 80 }, { BatteryVoltage: 2.4, LinkQuality: 80 }],
  ['shelly1', 98, 3, true],
  ['shelly2', { V: 5.9, percent: 95 }, { V: 4.1, percent: 4 }, true],
  ['tasmota', { BatteryVoltage: 3, BatteryPercentage: 98 }, { BatteryVoltage: 2.7, BatteryPercentage: 3 }, true],
  ['ttn', { BatV: 3.05, Bat_status: 3 }, { BatV: 2.4, Bat_status: 0 }],
  ['ttn', { battery: 3.1 }, { battery: 2.4 }],
  ['ttn', { vdd: 3_600 }, { vdd: 2_400 }],
  ['ttn', { Bat: '3.6 V' }, { Bat: '2.4 V' }],
  ['chirpstack', { battery: 92 }, { battery: 9 }, true],
  ['chirpstack', { BAT_V: 3.1 }, { BAT_V: 2.4 }],
  ['esphome', 4.1, 2.4],
  ['esphomePlain', 4.1, 2.4],
  ['flag', 'OFF', 'ON'],
  ['percent', 80, 3, true],
  ['volts', 3.1, 2.4],
  ['batteryInVolts', 3, 2.4],
])('from %s, %j is a good battery and %j a low one', (source, good, low, isPercent) => {
  const levels = (when: string) => [good, low].map((body) => level(when, SOURCES[source](body as object)));
  expect(levels('battery low')).toEqual(['clear', 'breach']);
  expect(levels('any battery < 20').map((each) => each === 'breach')).toEqual([false, isPercent === true]);
});

it.each(['battery', 'battery_2'])('reads a word in %s', (field) => {
  const levels = ['OK', 'LOW'].map((word) => level('battery low', [['mesh/v1/home/d/state', { [field]: word }]]));
  expect(levels).toEqual(['clear', 'breach']);
});
