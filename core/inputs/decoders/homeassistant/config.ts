import { assertNesting } from '../../../base/errors/index.ts';
import { convertUnit, type FieldRole, spend, statesOfClass } from '../../../protocol/index.ts';
import { asObject, asText, type JsonObject, metaOf } from '../../decoder.ts';
import type { Report } from '../../fields.ts';
import type { Step } from './extract.ts';
import { parseTemplate } from './template.ts';

/* https://www.home-assistant.io/integrations/mqtt/#mqtt-discovery */

/** How to take one value from the messages on a topic. */
export interface Reader {
  device: string;
  /** The parsed `value_template`; null if it is unsupported. */
  steps: Step[] | null;
  /** The payloads for true and false. */
  states?: string[] | undefined;
  /** What true and false mean, such as `open/closed`. */
  words?: string | undefined;
  /** The field name; undefined if this reader gives the device's availability. */
  field?: string | undefined;
  label?: string | undefined;
  unit?: string | undefined;
  /** The metric that the field may be named after, if it is the device's main sensor of that kind. */
  quantity?: string | undefined;
  type?: 'number' | 'text' | undefined;
  role?: FieldRole | undefined;
  offDelayMs?: number | undefined;
  /** Whether this reader gives the availability of its field, and not its value. */
  isValidity?: true;
  /** Whether the device is online only while all of its availability topics say so. */
  needsAll?: boolean | undefined;
}

export interface Entity {
  topic: string;
  node: string | undefined;
  uniqueId: string | undefined;
  deviceClass: string;
  state: Reader;
  availability: [topic: string, Reader][];
  /** The availability topics of this entity alone. */
  validity: [topic: string, Reader][];
  meta: Report['meta'];
}

// biome-ignore format: a table
const ABBREVIATIONS = new Map(Object.entries({
  avty: 'availability', avty_mode: 'availability_mode', avty_t: 'availability_topic', avty_tpl: 'availability_template',
  cmps: 'components', cns: 'connections', dev: 'device', dev_cla: 'device_class', ent_cat: 'entity_category', ids: 'identifiers',
  mdl: 'model', mf: 'manufacturer', off_dly: 'off_delay', ops: 'options', p: 'platform', pl_avail: 'payload_available',
  pl_not_avail: 'payload_not_available', lrst_val_tpl: 'last_reset_value_template',
  pl_off: 'payload_off', pl_on: 'payload_on', stat_cla: 'state_class', stat_off: 'state_off', stat_on: 'state_on',
  stat_t: 'state_topic', sw: 'sw_version', t: 'topic', unit_of_meas: 'unit_of_measurement', val_tpl: 'value_template',
  uniq_id: 'unique_id',
}));
const PLATFORMS = ['sensor', 'binary_sensor', 'switch', 'number', 'select'];
/** Device classes whose name differs from our metric's. Any other class has the same name, or no metric. */
const METRIC_OF_CLASS = new Map([
  ['atmospheric_pressure', 'pressure'],
  ['carbon_dioxide', 'co2'],
  ['precipitation', 'rain'],
  ['precipitation_intensity', 'rain_rate'],
]);
const ROLE_OF_CLASS = new Map<unknown, FieldRole>([
  ['total_increasing', 'counter'],
  ['total', 'net'],
  ['measurement', 'measurement'],
  ['measurement_angle', 'measurement'],
]);
/** Units that are not converted: K is mostly a temperature difference, and bar and psi a pipe's pressure rather than the air's. */
const UNCONVERTED = ['K', 'bar', 'psi'];
/** Object ids that share a device class with the main measurement, and must not take its metric name. */
const SECONDARY =
  /internal|cpu|chip|dew|frost|chill|feels|index|target|set_?point|daily|today|gust|tempin|humidityin|(?:^|[_-])m(?:in|ax)/i;

function expanded(json: unknown): JsonObject {
  return Object.fromEntries(
    Object.entries(asObject(json)).map(([key, value]) => [ABBREVIATIONS.get(key) ?? key, value]),
  );
}

/** Returns the entities with a state topic that a discovery message announces. `path` is `PLATFORM/[NODE/]OBJECT`. */
export function entitiesOf(path: string, json: JsonObject, account: string): Entity[] {
  const [platform, ...levels] = path.split('/');
  const shared = expanded(json);
  const isDevice = platform === 'device';
  const node = isDevice || levels.length > 1 ? levels[0] : undefined;
  const device = expanded(shared['device']);
  const [id, mac] = [[device['identifiers']].flat()[0], [device['connections']].flat(2)[1]].map(asText);
  // If the identifier is a MAC address, as with ESPHome, use the node name, which the device's other topics use too.
  const name = (id === mac && /^[\da-f]{12}$/.test(id ?? '') ? node : undefined) ?? id ?? mac ?? node ?? account;
  const { meta } = metaOf({ ...device, software: device['sw_version'] });
  const components = isDevice ? asObject(shared['components']) : { [levels.at(-1) as string]: { platform } };
  assertNesting(json, 'READING_TOO_LARGE', 'The payload');
  const inherited = JSON.stringify([name, path, { ...shared, components: 0, device: 0, origin: 0, o: 0 }]);
  spend(2 * Object.keys(components).length * inherited.length, 'components, which each inherit all shared options');
  return Object.entries(components).flatMap(([object, own]) => {
    const config = { ...shared, ...expanded(own) };
    const topic = topicOf(config['state_topic'], config);
    const isRemoved = isDevice && Object.keys(asObject(own)).length === 1;
    if (isRemoved || topic === undefined || !PLATFORMS.includes(config['platform'] as string)) return [];
    // An availability topic that belongs to a single entity says nothing about the whole device.
    const { shared: availability = [], own: validity = [] } = Object.groupBy(
      availabilityOf(config, name).filter(([other]) => other !== topic),
      ([other]) => (node && object !== node && other.includes(`/${object}/`) ? 'own' : 'shared'),
    );
    const deviceClass = asText(config['device_class']) ?? '';
    const uniqueId = asText(config['unique_id']);
    return {
      topic,
      node,
      uniqueId,
      deviceClass,
      state: stateOf(config, name, object, deviceClass),
      availability,
      validity,
      meta,
    };
  });
}

function topicOf(topic: unknown, config: JsonObject): string | undefined {
  const full = asText(topic)?.replace(/^~|~$/, (tilde) => asText(config['~']) ?? tilde);
  spend(150 + (full?.length ?? 0), 'topics');
  return full;
}

function stepsOf(template: unknown): Reader['steps'] {
  return parseTemplate(asText(template) ?? '{{ value }}') ?? null;
}

/** Converts a state to lower-case text for comparison: Home Assistant compares rendered text, in which Python writes `True`. */
export function stateText(value: unknown): string {
  return typeof value === 'object' ? '' : String(value).toLowerCase();
}

function availabilityOf(config: JsonObject, device: string): Entity['availability'] {
  const single = { ...config, topic: config['availability_topic'], value_template: config['availability_template'] };
  return [config['availability'] ?? single].flat().flatMap((json) => {
    const entry = expanded(json);
    const topic = topicOf(entry['topic'], config);
    const states = [entry['payload_available'] ?? 'online', entry['payload_not_available'] ?? 'offline'].map(stateText);
    const needsAll = config['availability_mode'] === 'all';
    return topic === undefined ? [] : [[topic, { device, steps: stepsOf(entry['value_template']), states, needsAll }]];
  });
}

/** The label of a binary battery sensor, which is on when the battery is low. Alerts recognize the sensor by this label. */
function lowBatteryLabel(name = 'Battery'): string {
  if (/battery low$/i.test(name)) return name;
  return /^battery$/i.test(name) ? 'Battery low' : `${name.slice(0, 80)}: battery low`;
}

function stateOf(config: JsonObject, device: string, object: string, deviceClass: string): Reader {
  const { platform, state_class: stateClass } = config;
  const reader = { device, label: asText(config['name']), steps: stepsOf(config['value_template']) };
  const id = platform === 'sensor' ? object : `${platform}.${object}`;
  const marked = config['entity_category'] === 'diagnostic' ? 'diagnostic' : undefined;
  if (platform === 'binary_sensor' || platform === 'switch') {
    const states = ['on', 'off'].map((word) => stateText(config[`state_${word}`] ?? config[`payload_${word}`] ?? word));
    if (platform === 'binary_sensor' && deviceClass === 'battery') reader.label = lowBatteryLabel(reader.label);
    const delayMs = Math.round(1_000 * Number(asText(config['off_delay'])));
    const offDelayMs =
      platform === 'binary_sensor' && Number.isSafeInteger(delayMs) && delayMs >= 0 ? delayMs : undefined;
    const words = platform === 'binary_sensor' ? statesOfClass(deviceClass) : undefined;
    return states[0] === 'online'
      ? { ...reader, states }
      : { ...reader, states, words, offDelayMs, field: id, role: marked ?? 'state' };
  }
  if (deviceClass === 'enum' || config['options'] !== undefined)
    return { ...reader, field: id, type: 'text', role: marked ?? 'state' };
  const stated = asText(config['unit_of_measurement']);
  // Convert a `power_factor` in % to a ratio (unit `/100`) only if the id agrees: EMS-ESP gives every percentage that class.
  const unit = stated === '%' && deviceClass === 'power_factor' && /factor|pf$/i.test(object) ? '/100' : stated;
  const isTemperature = /^°[CF]$/.test(unit ?? '') && deviceClass !== 'temperature_delta';
  const metric = isTemperature ? 'temperature' : (METRIC_OF_CLASS.get(deviceClass) ?? deviceClass);
  const isKnown = unit !== undefined && !UNCONVERTED.includes(unit) && convertUnit(metric, 1, unit) !== undefined;
  const isMain = platform === 'sensor' && !SECONDARY.test(object) && (!marked || /battery|signal/.test(metric));
  return {
    ...reader,
    // Append the metric's name if the id does not imply it, so that the value is converted to that metric's unit.
    field: isKnown && convertUnit(id, 1, unit) === undefined ? `${id}.${metric}` : id,
    unit,
    quantity: isKnown && isMain ? metric : undefined,
    type: (unit ?? stateClass) || platform === 'number' ? 'number' : undefined,
    // The state class `total` normally means a net meter, whose value can fall. If the sensor reports its last reset, a fall means a reset,
    // so it is a counter.
    role:
      marked ??
      (stateClass === 'total' && config['last_reset_value_template'] ? 'counter' : ROLE_OF_CLASS.get(stateClass)),
  };
}
