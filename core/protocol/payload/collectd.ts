import { spend } from './budget.ts';
import { isObject, parseValue } from './values.ts';

/* Reads the output of collectd's plugins mqtt and write_http (`Format "JSON"`), and gives both the same field names. */

const TIMED_VALUES = /^\d{10}\.\d{3}(?::(?:-?(?:nan|inf|[\d.]+(?:e[+-]\d+)?)))+$/;
/** The names of a type's values in types.db, which an MQTT message lacks. Those of other types are numbered. */
const SOURCES: [type: RegExp, names: string[]][] = [
  [/^load$/, ['shortterm', 'midterm', 'longterm']],
  [/^disk_io_time$/, ['io_time', 'weighted_io_time']],
  [/^(?:ps_)?disk_|^io_ops$/, ['read', 'write']],
  [/^i[fo]_/, ['rx', 'tx']],
];
// biome-ignore format: a table
const UNITS = new Map(Object.entries({
  percent: '%', percent_bytes: '%', percent_inodes: '%', memory: 'B', swap: 'B', df_complex: 'B', ping: 'ms', fanspeed: 'rpm',
}));

/** Reads `TIME:VALUE:…`. */
export function parseTimedValues(text: unknown): { time: number; values: unknown[] } | undefined {
  if (typeof text !== 'string' || !TIMED_VALUES.test(text)) return undefined;
  const [time, ...values] = text.split(':').map((each) => parseValue(Number(each)));
  return { time: time as number, values };
}

/** Fields named `PLUGIN.INSTANCE.TYPE`. The type is last, so that one such as `temperature` is a known metric. */
export function collectdFields(
  { plugin, type, instance }: Record<'plugin' | 'type' | 'instance', string>,
  values: unknown[],
  sources: unknown[] | undefined = SOURCES.find(([pattern]) => pattern.test(type))?.[1],
): { source: string; value: unknown; unit: string | undefined }[] {
  // The type `energy` has no fixed unit, whereas the metric is in kWh.
  const name = [plugin, instance, type !== plugin && type, type === 'energy' && 'value'].filter(Boolean).join('.');
  spend(name.length * values.length, 'field names');
  return values.map((value, at) => ({
    source: values.length === 1 ? name : `${name}.${sources?.[at] ?? at}`,
    value,
    unit: UNITS.get(type),
  }));
}

type Item = Record<string, unknown> & Record<'dsnames' | 'values', unknown[]>;

const isItem = (item: unknown): item is Item =>
  isObject(item) && Array.isArray(item['dsnames']) && Array.isArray(item['values']);

/** Converts collectd's JSON, and leaves other lists. It is sorted, because an item that follows a newer one would count as history. */
export function fromCollectd(items: unknown[], device: string): unknown[] {
  if (!items.every(isItem)) return items;
  return items.toSorted((a, b) => Number(a['time']) - Number(b['time'])).map((item) => objectOf(item, device));
}

/** Converts an item of collectd's JSON to an ordinary object. A host other than the device prefixes its fields. */
function objectOf(item: Item, device: string): unknown {
  const { host = device, plugin, plugin_instance: part, type, type_instance: instance = '', time } = item;
  const prefix = `${host === device ? '' : `${host}.`}${plugin}${part ? `-${part}` : ''}`;
  const fields = collectdFields(
    { plugin: prefix, type: `${type}`, instance: `${instance}` },
    item['values'],
    item['dsnames'],
  );
  return {
    time,
    ...Object.fromEntries(fields.map(({ source, value, unit }) => [source, unit ? { value, unit } : value])),
  };
}
