import type { ForeignTopics } from '../core/device/link/index.ts';
import type { MetricValue } from '../core/protocol/index.ts';

export const DIALECT_NAMES = ['lattice', 'tasmota', 'zigbee2mqtt'] as const;

/** The topics and payloads of another firmware. */
export interface Dialect {
  topics: (device: string) => ForeignTopics;
  encode: (tsMs: number, metrics: Record<string, MetricValue>) => string;
}

const TASMOTA_FIELDS = new Map<string, [sensor: string, field: string]>([
  ['temperature', ['BME280', 'Temperature']],
  ['humidity', ['BME280', 'Humidity']],
  ['pressure', ['BME280', 'Pressure']],
  ['co2', ['MHZ19B', 'CarbonDioxide']],
  ['illuminance', ['BH1750', 'Illuminance']],
  ['battery', ['LC709203F', 'Battery']],
  ['power', ['ENERGY', 'Power']],
  ['voltage', ['ENERGY', 'Voltage']],
  ['current', ['ENERGY', 'Current']],
  ['energy', ['ENERGY', 'Total']],
]);

export const DIALECTS: Record<(typeof DIALECT_NAMES)[number], Dialect | undefined> = {
  lattice: undefined,
  tasmota: {
    topics: (device) => ({
      state: `tele/${device}/SENSOR`,
      availability: `tele/${device}/LWT`,
      online: 'Online',
      offline: 'Offline',
    }),
    encode(tsMs, metrics) {
      // biome-ignore lint/style/noRestrictedGlobals: formats the given time and reads no clock
      const json: Record<string, unknown> = { Time: `${new Date(tsMs).toISOString().slice(0, 19)}+00:00` };
      for (const [metric, value] of Object.entries(metrics)) {
        const [sensor = metric, field] = TASMOTA_FIELDS.get(metric) ?? [];
        json[sensor] = field === undefined ? value : { ...(json[sensor] as object), [field]: value };
      }
      return JSON.stringify({ ...json, PressureUnit: 'hPa', TempUnit: 'C' });
    },
  },
  zigbee2mqtt: {
    topics: (device) => ({
      state: `zigbee2mqtt/${device}`,
      availability: `zigbee2mqtt/${device}/availability`,
      online: '{"state":"online"}',
      offline: '{"state":"offline"}',
    }),
    encode: (_tsMs, metrics) => JSON.stringify({ linkquality: 120, ...metrics }),
  },
};
