import { LatticeError } from '../../base/errors/index.ts';
import { convertUnit, parseValue } from '../../protocol/index.ts';
import { asObject, asText, parseObject } from '../decoder.ts';
import { quantities } from '../fields.ts';
import type { Translation, Upload } from './messages.ts';
import { payloadOf, stateMessage } from './messages.ts';

/* Reads the "custom API" request of https://github.com/opendata-stuttgart/sensors-software (airrohr-firmware.ino). */

// biome-ignore format: a table
const QUANTITIES = quantities({
  P0: ['pm1'], P2: ['pm25'], P4: ['pm4'], P1: ['pm10'], temperature: ['temperature'], humidity: ['humidity'],
  pressure: ['pressure', 'Pa'], co2_ppm: ['co2'], signal: ['signal_strength'],
});
/** The firmware's loop statistics, and the time of a GPS fix. */
const OMITTED = /^(?:samples|m(?:in|ax)_micro|interval|GPS_(?:timestamp|date|time))$/;
const NO_FIX = /^GPS_(?:l(?:at|on)=-200|height=-1000)$/;

export function readAirrohr(upload: Upload): Translation {
  const { sensordatavalues: list } = parseObject(upload.body);
  if (!Array.isArray(list)) throw new LatticeError('READING_SCHEMA', 'The body has no list sensordatavalues.');
  const fields = list.map(asObject).flatMap(({ value_type: type, value: sent }) => {
    const [source, value] = [asText(type), parseValue(sent)];
    if (source === undefined) throw new LatticeError('READING_SCHEMA', 'An entry has no value_type.');
    if (OMITTED.test(source)) return [];
    // Two sensors have no prefix: the DHT22, and the PPD42NS, whose P1 and P2 are particle counts.
    const [, sensor = /P\d$/.test(source) ? 'PPD42NS' : 'DHT22', key = source] =
      /^([A-Z\d]{1,16})_(.+)$/.exec(source) ?? [];
    const [metric, unit] = (sensor !== 'PPD42NS' && QUANTITIES.get(key)) || [];
    if (metric === undefined) return [[source, NO_FIX.test(`${source}=${value}`) ? null : value]];
    // The first sensor of a quantity keeps the short name, so that no field changes its sensor when one fails or is added.
    upload.memory[metric] ??= sensor;
    const name = upload.memory[metric] === sensor ? metric : `${sensor}.${metric}`;
    return [[name, unit && typeof value === 'number' ? convertUnit(metric, value, unit) : value]];
  });
  return { messages: [stateMessage(upload, payloadOf(Object.fromEntries(fields)))], reply: 'ok' };
}
