import { convertUnit, fieldName, isObject, metricOf, parseValue } from '../../../protocol/index.ts';
import { availabilityIfDevice, confirmDevice } from '../../availability.ts';
import type { Declarations } from '../../declarations.ts';
import { asObject, asText, type Report, type RoutedMessage, tryParse } from '../../decoder.ts';
import { type Field, leavesOf, reportOf } from '../../fields.ts';

/* https://esphome.io/components/mqtt.html */

type Declared = [unit: string, deviceClass: string];

const METRIC_OF_CLASS = new Map([
  ['atmospheric_pressure', 'pressure'],
  ['carbon_dioxide', 'co2'],
]);
/** These share a device class with the node's main measurement. */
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
  // Only lights publish JSON, so anything else is another program's message.
  if (value === undefined || (isObject(value) && !path.startsWith('light/'))) return [];
  // Ids are unique only within a component type.
  const source = path.replace(/^sensor\//, '').replaceAll('/', '.');
  const unit = declared.get<Declared>(path);
  const report = { device, ...confirmDevice(message) };
  if (typeof value === 'object' && value !== null) return reportOf(report, leavesOf(value, source));
  const quantity = unit && quantityOf(unit);
  const name = path.startsWith('sensor/') ? sensorName(source, quantity, declared) : source;
  const labels = name === source ? undefined : { [fieldName(name)]: fieldName(source) };
  return reportOf({ ...report, labels }, [{ source, name, ...converted(value, unit?.[0], quantity) }]);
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

function sensorName(id: string, quantity: string | undefined, declared: Declarations): string {
  if (metricOf(id) !== undefined) return (ownerOf(id, id, declared) ?? id) === id ? id : `sensor.${id}`;
  if (quantity === undefined) return id;
  return !SECONDARY.test(id) && ownerOf(quantity, id, declared) === id ? quantity : `${id}.${quantity}`;
}

/** The first sensor to claim a metric keeps it, so that two series never merge. */
function ownerOf(metric: string, claimant: string, declared: Declarations): string | undefined {
  const key = `owner/${metric}`;
  try {
    if (declared.get(key) === undefined) declared.set(key, claimant);
  } catch {
    // A full store must not cost the reading; the metric then has no owner.
  }
  return declared.get<string>(key);
}

function converted(raw: unknown, unit?: string, quantity?: string): Pick<Field, 'value' | 'unit'> {
  const number = parseValue(raw);
  if (unit === undefined || quantity === undefined || typeof number !== 'number') return { value: raw, unit };
  const value = convertUnit(quantity, number, unit);
  return value === undefined ? { value: raw, unit } : { value, unit: metricOf(quantity)?.symbol };
}
