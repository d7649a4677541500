import { convertUnit, isObject, metricOf, parseValue } from '../../../core/protocol/index.ts';
import { availabilityIfDevice, confirmDevice } from '../availability.ts';
import { asObject, asText, type Report, type RoutedMessage, tryParse } from '../decoder.ts';
import { type Field, leavesOf, reportOf } from '../fields.ts';

/* https://esphome.io/components/mqtt.html */

type Declared = [unit: string, deviceClass: string];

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
  const fields = unit === undefined ? leavesOf(value, source) : [converted(source, value, unit)];
  return reportOf({ device, ...confirmDevice(message) }, fields);
}

function declareUnit({ key, declared }: RoutedMessage, json: unknown): void {
  const config = asObject(json);
  const topic = asText(config['stat_t'] ?? config['state_topic']) ?? '';
  const [, node, path] = /(?:^|\/)([^/]+)\/((?:sensor|number)\/[^/]+)\/state$/.exec(topic) ?? [];
  if (node !== key || path === undefined) return;
  const unit = asText(config['unit_of_meas'] ?? config['unit_of_measurement']);
  declared.set(path, unit && [unit, asText(config['dev_cla'] ?? config['device_class']) ?? '']);
}

/** The device class names the quantity where the id does not. */
function converted(source: string, raw: unknown, [unit, deviceClass]: Declared): Field {
  const number = parseValue(raw);
  const quantity = deviceClass === 'atmospheric_pressure' ? 'pressure' : deviceClass;
  const metric = metricOf(quantity);
  const value = metric && typeof number === 'number' ? convertUnit(quantity, number, unit) : undefined;
  return value === undefined ? { source, value: raw, unit } : { source, value, unit: metric?.symbol };
}
