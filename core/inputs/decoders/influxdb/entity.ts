/* Reads the attributes that Home Assistant writes beside an entity's state; see its components/influxdb/__init__.py. */
import { converterOf, type FieldRole, METRICS, metricOf } from '../../../protocol/index.ts';
import { asObject, type JsonObject } from '../../decoder.ts';

export interface EntityField {
  metric: string;
  unit: string;
  /** A better name than `metric`, for a field that is not stored yet. */
  preferred?: string | undefined;
  role?: FieldRole;
}

const BATTERY_ENTITY = /(?:^|_)(battery(?:_(?:level|percent(?:age)?|low|state|voltage))?)(?:_\d+)?$/;
const USED =
  /^(?:value|state|current_(?:temperature|humidity)|m(?:in|ax)_temp|(?:\w+_unit|unit_of_measurement|device_class)_str)$/;
/** The metrics that a device class implies. A `duration` is as often the time left. */
const CLASSED = Object.keys(METRICS).filter((name) => name !== 'uptime');
/** Rooms are colder than this in °C, and warmer in °F. */
const ROOM_DEGREES = 45;

/** Whether a field is stored or describes one that is. Other attributes, such as a day's prices, can be very long. */
export const isEntityField = (field: string): boolean =>
  USED.test(field) || metricOf(field.toLowerCase()) !== undefined;

/** Corrects the metric and unit that an entity's name and measurement suggest. */
export function entityField(
  tags: ReadonlyMap<string, string>,
  values: JsonObject,
  field: string,
  usual: EntityField,
): EntityField {
  const { metric, unit } = usual;
  if (field === 'current_temperature') {
    const scale = temperatureUnit(Number(values['min_temp']), Number(values['max_temp']), tags.get('domain'));
    const isUnclear = scale === '' && Number(values[field]) > ROOM_DEGREES;
    return { metric, unit: scale, preferred: isUnclear ? field : undefined };
  }
  if (field !== 'value' && field !== 'state')
    return { metric, unit: String(values[`${field === 'dew_point' ? 'temperature' : field}_unit_str`] ?? '') };
  const deviceClass = values['device_class_str'] ?? tags.get('device_class');
  if (deviceClass === 'temperature_delta' && field === 'value') return { metric: deviceClass, unit };
  if (deviceClass === 'energy_storage') return { metric, unit, role: 'measurement' };
  // A state such as `on` comes both as text and as a number, which measures nothing.
  const isState = 'state' in values && 'value' in values;
  const named = batteryMetric(tags, { ...values, device_class_str: deviceClass }, field, isState ? field : metric);
  const classed = CLASSED.find(
    (name) => [name, metricOf(name)?.haDeviceClass].includes(String(deviceClass)) && converterOf(name, unit),
  );
  return { metric: named, unit, preferred: named === 'value' ? classed : undefined };
}

/**
 * A thermostat's temperatures are in the unit of its Home Assistant, which no line states, but the limits of its setpoint show. They are
 * 7 to 35 °C or 45 to 95 °F by default, and 43 to 60 °C or 110 to 140 °F for a water heater. Empty if they fit either.
 */
function temperatureUnit(min: number, max: number, domain: string | undefined): string {
  if (max < 75 || (min < 32 && max <= 100) || (domain === 'water_heater' && max <= 100)) return '°C';
  return min > 55 || (max >= 85 && min >= (max < 100 ? 40 : 41)) ? '°F' : '';
}

/** Names a Home Assistant battery entity's field so that `battery low` reads it. Other fields keep their `usual` name. */
function batteryMetric(tags: ReadonlyMap<string, string>, values: object, field: string, usual: string): string {
  const [ending, deviceClass] = [
    BATTERY_ENTITY.exec(tags.get('entity_id') ?? '')?.[1],
    asObject(values)['device_class_str'],
  ];
  if (ending && usual === 'voltage') return 'battery_voltage';
  if (usual !== field && usual !== 'battery') return usual;
  const isBattery = deviceClass === 'battery' || ((deviceClass ?? 'enum') === 'enum' && ending !== undefined);
  if (tags.get('domain') === 'binary_sensor') return isBattery ? 'battery_low' : field;
  if (!isBattery || ending === 'battery_voltage') return usual;
  // An unavailable level also comes as a state without a value.
  return 'value' in values || ending !== 'battery_state' ? 'battery' : ending;
}
