import { converterOf, isUnit, metricOf } from '../../protocol/index.ts';

/** One field of an InfluxDB series. */
export interface InfluxSeries {
  measurement: string;
  tags: ReadonlyMap<string, string>;
  field: string;
}

export interface SeriesTarget {
  /** The raw device name, which may not be a valid device id. */
  device: string;
  metric: string;
  /** Empty if the series states none. */
  unit: string;
  /** Whether the field is an attribute of a Home Assistant entity, such as its icon, rather than a reading. */
  isAttribute: boolean;
  /** The metric's name if another sensor of the device has the same quantity. Set only where a decoder has named the metric. */
  source?: string;
}

/** Tags that identify a device by themselves. `sensor` is not one: it is as often a model, such as `dht22`. */
const DEVICE_TAG = /^(?:(?:device|sensor|node|station)[_-]?(?:id|name)|device|mac|dev_?eui)$/i;
const METRIC_TAG = /^(?:metric|quantity|measurement|parameter|type)$/i;
export const UNIT_TAG = /^(?:units?|unit_of_measurement)$/i;
export const VALUE_FIELD = /^(?:value|val|payload)$/i;
/** Topic levels that zigbee2mqtt, Tasmota, ESPHome and Shelly use for every device. */
const COMMON_LEVEL = /^(?:zigbee2mqtt|tele|stat|shellies|(?:binary_)?sensors?|state|)$/i;
/** Quantities that can be inferred from the unit alone. Those in `%` cannot, because several share it. */
const BY_UNIT = ['temperature', 'power', 'energy', 'voltage', 'current', 'illuminance'];

/**
 * Maps a series to a device and metric, for the common database layouts. The result depends on that series alone, so all exports
 * of a database map the same way. Two series can get the same target; the caller must keep them apart.
 */
export function mapSeries(
  { measurement, tags, field }: InfluxSeries,
  chosen: { deviceTags?: readonly string[] | undefined; metricTag?: string | undefined } = {},
): SeriesTarget {
  const keyLike = (pattern: RegExp): string | undefined => [...tags.keys()].find((key) => pattern.test(key));
  const tag = (key: string | undefined): string | undefined => (key === undefined ? undefined : tags.get(key));
  const device = chosen.deviceTags?.flatMap((key) => tags.get(key) ?? []).join('.');
  const statedUnit = tag(keyLike(UNIT_TAG)) ?? '';
  const entity = tags.has('domain') ? tags.get('entity_id') : undefined;
  if (entity !== undefined) {
    // Home Assistant names the measurement after the unit, and else after the entity or its device class.
    const unit = statedUnit || (isUnit(measurement) ? measurement : '');
    const [owner, named] = splitQuantity(entity);
    const fits = named !== undefined && (unit === '' || converterOf(named, unit) !== undefined);
    const quantity = fits
      ? named
      : (BY_UNIT.find((name) => converterOf(name, unit)) ?? known(measurement.split('__')[1]));
    const target = { device: device || (fits ? owner : entity), unit: '', isAttribute: false };
    // The value of a switch such as `heater_power` is 1 for on.
    const metric = (/^(?:sensor|number|input_number)$/.test(tags.get('domain') ?? '') ? quantity : undefined) ?? field;
    if (field === 'value') return { ...target, metric, unit };
    if (field === 'state') return { ...target, metric };
    const measured = tags.get('domain') === 'weather' ? field : /^current_(temperature|humidity)$/.exec(field)?.[1];
    return { ...target, metric: known(measured) ?? field, isAttribute: known(measured) === undefined };
  }
  const isQuantity = known(measurement) !== undefined;
  const isValue = VALUE_FIELD.test(field) || (isQuantity && isUnit(field));
  const metricKey = chosen.metricTag ?? (isValue && !isQuantity ? keyLike(METRIC_TAG) : undefined);
  const others = [...tags].filter(([key]) => key !== metricKey && !UNIT_TAG.test(key)).map(([, value]) => value);
  const tagged = tag(keyLike(DEVICE_TAG)) ?? (tags.has('topic') ? '' : others.join('.'));
  // Telegraf has the topic in a tag; Node-RED flows use it, or a name such as hall_temperature, as the measurement.
  const levels = (tags.get('topic') ?? measurement).split('/').filter((level) => !COMMON_LEVEL.test(level));
  let metric = tag(metricKey) ?? (isValue && isQuantity ? measurement : undefined);
  if (metric === undefined && isValue) {
    if (levels.length > 1 || tagged !== '') metric = levels.pop();
    else [levels[0], metric] = splitQuantity(levels[0] ?? measurement);
  } else if (!isValue && (metric !== undefined || (isQuantity && known(field) === undefined))) {
    metric = `${metric ?? measurement}_${field}`;
  }
  metric ??= field;
  return {
    device: device || tagged || levels.join('.') || measurement,
    metric: known(metric) ?? metric,
    unit: isValue && isUnit(field) ? field : statedUnit,
    isAttribute: false,
  };
}

/** Returns the name in lower case if it is in the metric table; otherwise undefined. */
function known(name: string | undefined): string | undefined {
  const lower = name?.toLowerCase() ?? '';
  return /^\w+$/.test(lower) && metricOf(lower) !== undefined ? lower : undefined;
}

/** Splits a name that ends in a known quantity: `living_room_dew_point` gives `living_room` and `dew_point`. */
function splitQuantity(name: string): [owner: string, quantity: string | undefined] {
  for (const { index } of name.slice(0, 200).matchAll(/(?<=.)[_. -]/g)) {
    const quantity = known(name.slice(index + 1));
    if (quantity !== undefined) return [name.slice(0, index), quantity];
  }
  return [name, undefined];
}
