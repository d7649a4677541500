import { convertUnit, isObject, metricOf, parseValue } from '../../../protocol/index.ts';
import { availabilityIfDevice, confirmDevice } from '../../availability.ts';
import type { Declarations } from '../../declarations.ts';
import { asObject, asText, type RoutedMessage, tryParse } from '../../decoder.ts';
import { type Field, leavesOf, type Report, reportOf, statesUnit } from '../../fields.ts';

/* https://esphome.io/components/mqtt.html */

type Declared = [unit: string, deviceClass: string, hasOwnPrefix?: true];

const METRIC_OF_CLASS = new Map([
  ['atmospheric_pressure', 'pressure'],
  ['carbon_dioxide', 'co2'],
]);
/** Entities with several text states, whose `on` and `off` are stored as text rather than as booleans. */
const STATES = /^(?:select|text_sensor)\/|^(?:climate|fan)\/[^/]+\/(?:(?:fan_|swing_)?mode|action|preset|speed)$/;
/** Sensor ids that share a device class with the node's main measurement, and must not take its metric name. */
const SECONDARY =
  /(?:^|[_-])(?:internal|cpu|chip|dew_?point|heat_index|target|set_?point|min|max|daily|today)(?:$|[_-])/;

export function decodeEsphome(message: RoutedMessage): Report[] {
  const { key: device, path, payload, declared } = message;
  if (path === 'status') return availabilityIfDevice(message);
  const value = tryParse(payload);
  if (path === 'config') {
    declareUnit(message, value);
    return [];
  }
  // Only lights publish JSON, so any other object is another program's message, unless it is a value with its unit.
  if (value === undefined || (isObject(value) && !path.startsWith('light/') && !statesUnit(value))) return [];
  // Keep the component type in the name, except for sensors, because ids are unique only within a type.
  const source = path.replace(/^sensor\//, '').replaceAll('/', '.');
  const unit = declared.get<Declared>(path);
  const report = { device, ...confirmDevice(message) };
  if (typeof value === 'object' && value !== null) return reportOf(report, leavesOf(value, source));
  const quantity = unit && quantityOf(unit);
  const named = path.startsWith('sensor/') ? sensorField(source, quantity, declared, unit?.[2]) : { source };
  const isText = (STATES.test(path) && /^(?:on|off|unknown)$/i.test(String(value))) || undefined;
  // Under a custom topic prefix, do not convert by device class, since such a sensor's stored series has the unit that it sends.
  const measured = converted(value, unit?.[0], unit?.[2] ? undefined : quantity);
  const states = path.startsWith('binary_sensor/') ? declared.get<string>(`states/${path}`) : undefined;
  return reportOf(report, [{ ...named, label: source, isText, states, ...measured }]);
}

function declareUnit({ key, declared }: RoutedMessage, json: unknown): void {
  const config = asObject(json);
  const topic = asText(config['stat_t'] ?? config['state_topic']) ?? '';
  const [, node, path] = /(?:^|\/)([^/]+)\/((?:sensor|number)\/[^/]+)\/state$/.exec(topic) ?? [];
  if (node !== key || path === undefined) return;
  const unit = asText(config['unit_of_meas'] ?? config['unit_of_measurement']);
  declared.set(path, unit && [unit, asText(config['dev_cla'] ?? config['device_class']) ?? '']);
}

/** The known metric that the device class names, if the unit fits it. */
function quantityOf([unit, deviceClass]: Declared): string | undefined {
  const quantity = METRIC_OF_CLASS.get(deviceClass) ?? deviceClass;
  return convertUnit(quantity, 1, unit) === undefined ? undefined : quantity;
}

/** Chooses a sensor's field name. The first sensor to claim a metric name keeps it. */
function sensorField(
  id: string,
  quantity: string | undefined,
  declared: Declarations,
  hasOwnPrefix = false,
): Omit<Field, 'value'> {
  const name = metricOf(id) === undefined ? quantity : id;
  if (name === undefined) return { source: id };
  // With a custom topic prefix, use the bare id as the source name, so that a series stored under it continues.
  const source = name === id ? `sensor.${id}` : hasOwnPrefix ? id : `${id}.${name}`;
  // A metric name that is recorded under `owner/` stays with that sensor.
  const owner = declared.latest(`owner/${name}`) ?? id;
  if (owner === id && (name === id || !SECONDARY.test(id))) return { source, name, id: source };
  return source === id ? { source, name: `${id}.${name}`, id } : { source };
}

function converted(raw: unknown, unit?: string, quantity?: string): Pick<Field, 'value' | 'unit'> {
  const number = parseValue(raw);
  if (unit === undefined || quantity === undefined || typeof number !== 'number') return { value: raw, unit };
  const value = convertUnit(quantity, number, unit);
  return value === undefined ? { value: raw, unit } : { value, unit: metricOf(quantity)?.symbol };
}
