import { LatticeError } from '../../base/errors/index.ts';
import { deviceId, MEASUREMENTS, PAYLOAD_LIMITS, READING_LIMITS } from '../../protocol/index.ts';
import { mapSeries, UNIT_TAG, VALUE_FIELD } from '../data-files/influx-series.ts';
import { isEntityField } from '../decoders/influxdb/entity.ts';
import { isEntity, plainTags } from '../decoders/influxdb/tags.ts';
import { influxTopic } from '../decoders/influxdb/topic.ts';
import { type Point, readPoints } from './lines.ts';
import type { Translation, Upload } from './messages.ts';

/** Leaves room in a message for the device's name, which is made of a point's tags. */
const POINTS_BYTES_MAX = READING_LIMITS.payloadBytesMax / 2 - 100;
const RTL_433_TAG = /^(?:type|subtype|id|channel|mic)$/;

/** Converts a write to one message per device and timestamp. As in InfluxDB, an invalid line does not reject the others. */
export function readInfluxWrite(upload: Upload): Translation {
  const { device: account } = upload;
  const isRadio = /(?:^|&)(?:db|bucket)=rtl_?433(?:&|$)/.test(upload.query);
  const messages: { topic: string; json: object }[] = [];
  const open = new Map<string, { points: object[]; names: Set<string>; bytes: number }>();
  const faults: string[] = [];
  const add = (sent: Point): string | undefined => {
    const line = isEntity(sent.tags) ? { ...sent, fields: sent.fields.filter(([name]) => isEntityField(name)) } : sent;
    const { measurement, tags, ts: time } = line;
    const point = { measurement, tags: Object.fromEntries(tags), fields: Object.fromEntries(line.fields) };
    const bytes = Buffer.byteLength(JSON.stringify(point)) + 1;
    // rtl_433 also sends its statistics and log, under its host's name.
    if (line.fields.length === 0 || (measurement.startsWith('rtl_433_') && tags.size === 0)) return undefined;
    if (bytes > POINTS_BYTES_MAX || line.fields.length > PAYLOAD_LIMITS.fieldsMax)
      return `it has over ${PAYLOAD_LIMITS.fieldsMax} fields or ${POINTS_BYTES_MAX} bytes`;
    const field = line.fields.find(([name]) => VALUE_FIELD.test(name))?.[0];
    if (isRtl433(line, isRadio)) {
      const json = { ...point.fields, ...point.tags, model: measurement, time, $isKeyedByTime: true };
      return void messages.push({ topic: `rtl_433/${account}/events`, json });
    }
    const plain = plainTags(measurement, tags, Object.keys(point.fields));
    const named = mapSeries({ measurement, tags: plain, field: field ?? line.fields[0]?.[0] ?? '' }).device;
    const device = named === MEASUREMENTS.reading ? account : named;
    // Lines that differ only in their unit need separate messages, or the later one would replace the other.
    const series = deviceId(`${measurement} ${[...tags].filter(([key]) => !UNIT_TAG.test(key))}`);
    const names = line.fields.map(([name]) => `${series} ${name}`);
    let group = open.get(`${time} ${device}`);
    if (
      group === undefined ||
      group.bytes + bytes > POINTS_BYTES_MAX ||
      group.names.size + names.length > PAYLOAD_LIMITS.fieldsMax ||
      names.some((name) => group?.names.has(name))
    ) {
      group = { points: [], names: new Set(), bytes: 0 };
      open.set(`${time} ${device}`, group);
      const topic = influxTopic(upload.site, account, deviceId(device));
      messages.push({ topic, json: { device, time, points: group.points } });
    }
    group.points.push(point);
    group.bytes += bytes;
    for (const name of names) group.names.add(name);
    return undefined;
  };
  readPoints(upload, add, (fault) => faults.push(fault));
  // Clients match this wording, and then do not repeat the batch.
  const refusal = faults[0] && `partial write: ${faults[0]} dropped=${faults.length}`;
  return {
    messages: messages.map(({ topic, json }) => ({ topic, payload: Buffer.from(JSON.stringify(json)) })),
    ...(refusal && { refusal: new LatticeError('READING_SCHEMA', refusal) }),
  };
}

/** rtl_433 names the measurement after a model, such as Nexus-TH, and has only five tags. */
function isRtl433({ measurement, tags, fields }: Point, isRadio: boolean): boolean {
  if (![...tags.keys()].every((key) => RTL_433_TAG.test(key))) return false;
  const isModel = /^[A-Z]\w*-/.test(measurement) && tags.has('id') && !fields.some(([name]) => VALUE_FIELD.test(name));
  return isRadio || isModel || tags.has('mic') || (tags.size > 0 && fields.some(([name]) => name === 'battery_ok'));
}
