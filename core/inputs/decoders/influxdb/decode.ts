import {
  converterOf,
  fieldName,
  fnv1a,
  isConvertible,
  metricOf,
  spend,
  standardUnit,
} from '../../../protocol/index.ts';
import { mapSeries, UNIT_TAG } from '../../data-files/influx-series.ts';
import { quantityOf } from '../../data-files/quantities.ts';
import { asObject, asText, parseObject, type RoutedMessage } from '../../decoder.ts';
import { type Field, type Report, reportOf } from '../../fields.ts';
import { type EntityField, entityField } from './entity.ts';
import { isEntity, plainTags } from './tags.ts';

/** Tags that describe the sender, and change while the sensor stays the same. */
const INCIDENTAL_TAG = /^(?:b?ssid|ip|version|firmware|friendly_name)$/i;

/** Decodes the points of one device and time, which a broker took from an InfluxDB client. Metrics are named as in an import. */
export function decodeInfluxPoints({ key, payload }: RoutedMessage): Report[] {
  const { device, time, points } = parseObject(payload);
  const name = asText(device) ?? key;
  const fields = [points].flat().flatMap((point) => fieldsOf(point, name));
  // As in InfluxDB, the last value of a series and time wins.
  const latest = new Map(fields.map((field) => [field.id, field]));
  return reportOf({ device: name, time, isKeyedByTime: true }, [...latest.values()]);
}

function fieldsOf(point: unknown, device: string): Field[] {
  const sent = asObject(point);
  const measurement = String(sent['measurement']);
  const values = asObject(sent['fields']);
  const sentTags = new Map(Object.entries(asObject(sent['tags'])).map(([key, value]) => [key, String(value)]));
  const tags = plainTags(measurement, sentTags, Object.keys(values));
  const keyLength = measurement.length + [...tags].join().length;
  const series = identityOf(measurement, tags);
  const hash = fnv1a(JSON.stringify(series)).toString(36);
  const levels = series.filter(([, value]) => !`.${device}.`.includes(`.${value}.`));
  const prefix = levels.map(([key, value]) => (key === '' ? value : `${key}_${value}`));
  spend(keyLength * Object.keys(values).length, 'tags');
  const targets = Object.entries(values)
    .map(([field, value]) => ({ field, value, usual: mapSeries({ measurement, tags, field }) }))
    .filter(({ usual }) => !usual.isAttribute)
    // Numbers choose their names first: Home Assistant sends a state both as text and as a number.
    .sort((a, b) => Number(typeof a.value === 'string') - Number(typeof b.value === 'string'));
  const taken = new Set(targets.map(({ field }) => field));
  const hasFit = targets.some(({ usual }) => converterOf(usual.metric, standardUnit(usual.unit)));
  return targets.map(({ field, value, usual }) => {
    const text = usual.unit || String(values['unit_of_measurement_str'] ?? '');
    const plain = { metric: usual.metric, unit: isConvertible(text) ? text : standardUnit(text) };
    const stated: EntityField = isEntity(tags) ? entityField(tags, values, field, plain) : plain;
    // A line has one unit for all its fields, so it applies only to the known metrics that it fits.
    if (hasFit && metricOf(stated.metric) && !converterOf(stated.metric, stated.unit)) stated.unit = '';
    const { metric, unit } = (metricOf(stated.metric) ? undefined : quantityOf(stated.metric, stated.unit)) ?? stated;
    const name = taken.has(metric) ? field : metric;
    taken.add(name);
    const source = fieldName([...prefix, name].join('.'));
    // A binary leak or rain sensor may already have a field named after it, which an alert may watch. This id continues that field.
    const isBinary = name === 'value' && tags.get('domain') === 'binary_sensor';
    const id = `${hash}.${(isBinary && /_(moisture|rain)$/.exec(tags.get('entity_id') ?? '')?.[1]) || fieldName(name)}`;
    return { source, name: stated.preferred ?? name, id, value, unit: unit || undefined, role: stated.role };
  });
}

/** The parts of a series that identify its sensor, so that two sensors never share a field. The measurement has an empty key. */
function identityOf(measurement: string, tags: ReadonlyMap<string, string>): [key: string, value: string][] {
  // Home Assistant's measurement is a unit. Beside a topic, Telegraf's host is only the relay, often a container's random name.
  if (isEntity(tags)) return [['', `${tags.get('domain')}.${tags.get('entity_id')}`]];
  const isIncidental = (key: string): boolean =>
    UNIT_TAG.test(key) || INCIDENTAL_TAG.test(key) || (key === 'host' && tags.has('topic'));
  return [['', measurement], ...[...tags].filter(([key]) => !isIncidental(key))];
}
