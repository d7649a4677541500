import { createHash } from 'node:crypto';
import type { DeviceMeta } from '../device-meta.ts';
import { metricIn } from '../metrics.ts';
import type { FieldRole } from '../payload/types.ts';
import { convertBetween } from '../payload/units.ts';
import type { MetricValue } from '../reading.ts';
import { meshTopic } from '../topics.ts';
import { rolesOf } from './field-kinds.ts';
import type { MetricSetting } from './metric-settings.ts';
import { isRising, mediumIn, type NumberKind, statedKindOf } from './number-kinds.ts';

/** Home Assistant publishes `online` here at startup; discovery is then republished. */
export const HOME_ASSISTANT_STATUS_TOPIC = 'homeassistant/status';

/**
 * `home-assistant`: one message per device, https://www.home-assistant.io/integrations/mqtt/#device-discovery-payload
 *
 * `openhab`: one per sensor, https://www.home-assistant.io/integrations/mqtt/#single-component-discovery-payload, the only form
 * that openHAB supports (https://www.openhab.org/addons/bindings/mqtt.homeassistant/). Its availability is per device, so
 * per-sensor availability is omitted.
 */
export const DISCOVERY_FORMS = ['home-assistant', 'openhab'] as const;
export type DiscoveryForm = (typeof DISCOVERY_FORMS)[number];

export interface DiscoveredDevice {
  site: string;
  device: string;
  meta: DeviceMeta | undefined;
  /** A sample value of each metric, which determines the kind of sensor. */
  metrics: Record<string, MetricValue>;
  /** The units of metrics that are not in the metric table. */
  units?: Record<string, string> | undefined;
  labels?: Record<string, string> | undefined;
  roles?: Record<string, FieldRole> | undefined;
  kinds?: Record<string, NumberKind> | undefined;
  settings?: Record<string, MetricSetting> | undefined;
  /** Metrics whose sensors are to be removed. Leaving one out would keep it. */
  removed?: readonly string[] | undefined;
  /** Whether the device publishes `availability`. Announcing an unused topic would show the device as unavailable forever. */
  hasAvailability: boolean;
  softwareVersion: string;
}

/** The retained discovery messages for a device, with one sensor per metric. An event has no state, and so no sensor. */
export function discoveryMessages(
  input: DiscoveredDevice,
  form: DiscoveryForm,
): { topic: string; payload: Record<string, unknown> }[] {
  const { site, device, hasAvailability } = input;
  const id = objectId(site, device);
  // Component ids have no dash, so `kitchen` + `air_humidity` cannot collide with `kitchen_air` + `humidity`.
  const idOf = (name: string): string => `${id}${device.includes('_') ? '-' : '_'}${componentId(name)}`;
  const names = Object.keys(input.metrics)
    .filter((name) => input.roles?.[name] !== 'event')
    .sort();
  // The device-level state topic is that of the raw readings; each sensor overrides it with its own.
  const common = { ...aboutDevice(input, id), stat_t: meshTopic(site, device, 'state'), qos: 1 };
  if (form === 'openhab') {
    const deviceAvailability = hasAvailability ? { avty_t: entityAvailabilityTopic(site, device) } : {};
    return names.map((name) => {
      const { p: platform, ...sensor } = component(idOf(name), name, input);
      return {
        topic: sensorTopic(site, device, name, platform),
        payload: { ...common, ...sensor, ...deviceAvailability },
      };
    });
  }
  const components = names.map((name) => [
    componentId(name),
    { ...component(idOf(name), name, input), ...availability(input, name) },
  ]);
  for (const name of input.removed ?? []) components.push([componentId(name), { p: platformOf(input.metrics[name]) }]);
  return [{ topic: `homeassistant/device/${id}/config`, payload: { ...common, cmps: Object.fromEntries(components) } }];
}

const platformOf = (sample: MetricValue | undefined): string =>
  typeof sample === 'boolean' ? 'binary_sensor' : 'sensor';

/** The topic of one sensor in the `openhab` form. */
function sensorTopic(site: string, device: string, name: string, platform = 'sensor'): string {
  return `homeassistant/${platform}/${objectId(site, device)}/${componentId(name)}/config`;
}

/** Where gateways publish the latest values of a device. It lies outside `mesh/v1`, so they are not stored again. */
export function entityStateTopic(site: string, device: string): string {
  return `homeassistant/lattice/${objectId(site, device)}/state`;
}

/** Where gateways retain whether a device is online. The device may not retain its own `online`, which Home Assistant would then miss. */
export function entityAvailabilityTopic(site: string, device: string): string {
  return `homeassistant/lattice/${objectId(site, device)}/availability`;
}

/** The discovery topic of a metric, by default a numeric one. The default serves to test whether anyone subscribes to the device's discovery. */
export function discoveryTopicLike(
  site: string,
  device: string,
  form: DiscoveryForm,
  metric = 'value',
  sample?: MetricValue,
): string {
  return form === 'openhab'
    ? sensorTopic(site, device, metric, platformOf(sample))
    : `homeassistant/device/${objectId(site, device)}/config`;
}

/** Filters that match a device's discovery topics in either form, and its latest values and availability. */
export function discoveryFilters(site: string, device: string): string[] {
  const id = objectId(site, device);
  return [
    `homeassistant/device/${id}/config`,
    `homeassistant/+/${id}/+/config`,
    entityStateTopic(site, device),
    entityAvailabilityTopic(site, device),
  ];
}

function aboutDevice({ device, meta, softwareVersion }: DiscoveredDevice, id: string): Record<string, unknown> {
  return {
    dev: {
      ids: [id],
      name: meta?.name ?? device,
      mf: meta?.manufacturer ?? 'unknown',
      mdl: meta?.model ?? 'unknown',
      ...(meta?.software === undefined ? {} : { sw: meta.software }),
      ...(meta?.area === undefined ? {} : { sa: meta.area }),
    },
    o: { name: 'lattice', sw: softwareVersion },
  };
}

/** Home Assistant's limit for a state. */
const STATE_LENGTH_MAX = 255;

function component(uniqueId: string, name: string, input: DiscoveredDevice): { p: string } & Record<string, unknown> {
  const own = (texts: Record<string, string> = {}): string | undefined =>
    Object.hasOwn(texts, name) ? texts[name] : undefined;
  const common = {
    name: own(input.labels) ?? name,
    uniq_id: uniqueId,
    stat_t: entityStateTopic(input.site, input.device),
  };
  const [sample, value] = [input.metrics[name], lookup(name)];
  if (typeof sample === 'boolean') {
    return {
      p: 'binary_sensor',
      ...common,
      val_tpl: template(name, `'None' if ${value} is none else ('ON' if ${value} else 'OFF')`),
    };
  }
  if (typeof sample === 'string') {
    // Repeat the previous state if the value is absent, because a text sensor would take an empty result as its new state.
    const keep = '{% elif this is defined %}{{ this.state }}';
    return { p: 'sensor', ...common, val_tpl: template(name, `(${value} | string)[:${STATE_LENGTH_MAX}]`, keep) };
  }
  const metric = metricIn(name, own(input.units));
  const setting = input.settings?.[name];
  const label = setting?.label;
  const role = rolesOf({ [name]: sample }, input.roles)[name];
  const kind = (own(input.kinds) as NumberKind | undefined) ?? statedKindOf(name, setting, role) ?? 'measurement';
  // Keep the channel number, so that sensors of one kind get distinct names. A path such as `inside.temperature` keeps its own
  // name.
  const number = /_\d+$/.exec(name)?.[0].replace('_', ' ') ?? '';
  const names = [common.name, name, input.meta?.name ?? '', input.device];
  const meter =
    metric === undefined && (isRising(kind) || kind === 'net') ? meterOf(own(input.units), names) : undefined;
  const unit = meter?.unit ?? (metric === undefined ? own(input.units) : (metric.haUnit ?? metric.symbol));
  const [deviceClass, stateClass] = classesOf(metric?.haDeviceClass, kind);
  return {
    p: 'sensor',
    ...common,
    ...(metric === undefined || label !== undefined || /[./]/.test(name) ? {} : { name: `${metric.label}${number}` }),
    val_tpl: template(name, value),
    ...((meter ?? deviceClass) && { dev_cla: meter?.deviceClass ?? deviceClass }),
    ...(unit ? { unit_of_meas: unit } : {}),
    ...(stateClass === undefined ? {} : { stat_cla: stateClass }),
    ...(metric === undefined ? {} : { sug_dsp_prc: metric.decimals }),
  };
}

/** The units of each device class of a meter, spelled as in DEVICE_CLASS_UNITS of Home Assistant's sensor/const.py. */
const METER_UNITS = {
  energy: ['kWh', 'Wh', 'MWh', 'GWh', 'J', 'kJ', 'MJ', 'GJ'],
  gas: ['m³', 'ft³', 'CCF', 'L'],
  water: ['m³', 'ft³', 'CCF', 'L', 'gal'],
  volume: ['m³', 'ft³', 'CCF', 'L', 'gal', 'mL'],
};

/** The device class and unit of a counter that is not in the metric table. The first of `names` with a medium decides between gas and water. */
function meterOf(given = '', names: string[]): { deviceClass: string; unit: string } | undefined {
  for (const deviceClass of ['energy', names.map(mediumIn).find(Boolean) ?? 'volume', 'volume'] as const) {
    const unit = METER_UNITS[deviceClass].find((each) => each === given || convertBetween(1, given, each) === 1);
    if (unit !== undefined) return { deviceClass, unit };
  }
  return undefined;
}

/** The device classes of the metric table that Home Assistant accepts for a counter, each with its state class for a value that is no counter. */
const COUNTABLE: Record<string, string> = {
  energy: 'total',
  precipitation: 'measurement',
  duration: 'measurement',
};

/** A pair that DEVICE_CLASS_STATE_CLASSES in Home Assistant's sensor/const.py allows. A counter loses any other device class. */
function classesOf(deviceClass: string | undefined, kind: NumberKind): [device: string | undefined, state?: string] {
  const otherwise = COUNTABLE[deviceClass ?? ''];
  if (isRising(kind)) return [otherwise && deviceClass, 'total_increasing'];
  if (kind === 'net') return [otherwise && deviceClass, 'total'];
  // An `amount` is the consumption in one interval. Home Assistant sums such values correctly only if each has a `last_reset` time, which
  // Lattice does not send. So the entity gets no state class, which turns off its statistics.
  if (kind === 'amount') return [deviceClass];
  // The mean of 350° and 10° is 0°, not 180°.
  return [deviceClass, deviceClass === 'wind_direction' ? 'measurement_angle' : (otherwise ?? 'measurement')];
}

function template(name: string, expression: string, otherwise = ''): string {
  return `{% if ${literal(name)} in value_json %}{{ ${expression} }}${otherwise}{% endif %}`;
}

/** Uses a subscript rather than a dot, because in Jinja a name such as `value_json.items` is a method of the dictionary. */
function lookup(name: string): string {
  return `value_json[${literal(name)}]`;
}

/** A Jinja string. Devices choose their metric names, which must not become template code. */
function literal(text: string): string {
  return `'${text.replace(/['\\]/g, '\\$&')}'`;
}

function componentId(name: string): string {
  return /^\w+$/.test(name) ? name : `${name.replace(/\W/g, '_')}_${shortHash(name)}`;
}

function shortHash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 8);
}

/** A sensor is available while its device is online and its value is not null. */
function availability({ site, device, hasAvailability }: DiscoveredDevice, name: string): Record<string, unknown> {
  const ofSensor = template(name, `'offline' if ${lookup(name)} is none else 'online'`);
  return {
    avty: [
      ...(hasAvailability ? [{ t: entityAvailabilityTopic(site, device) }] : []),
      { t: entityStateTopic(site, device), val_tpl: ofSensor },
    ],
    avty_mode: 'all',
  };
}

/**
 * Returns a function that maps a Home Assistant discovery or state topic to a device name, by reversing `objectId`. `objectId` replaces
 * dots with underscores and then appends a hash. For a device that is not in `known`, each underscore is tried as a dot until the hash
 * matches, so only a name with at most one dot is found.
 */
export function entityDeviceFinder(site: string, known: readonly string[]): (topic: string) => string | undefined {
  const byId = new Map(known.map((device) => [objectId(site, device), device]));
  return (topic) => {
    const id = /^homeassistant\/\w+\/(lattice_[\w-]+)\/(?:state|availability|(?:\w+\/)?config)$/.exec(topic)?.[1];
    if (id === undefined) return undefined;
    const plain = id.slice(`lattice_${site}_`.length).replace(/_[0-9a-f]{8}$/, '');
    const dotted = [...plain.matchAll(/_/g)].map(({ index }) => `${plain.slice(0, index)}.${plain.slice(index + 1)}`);
    return byId.get(id) ?? [plain, ...dotted].find((device) => objectId(site, device) === id);
  };
}

/** Home Assistant's object ids are letters, digits, dash and underscore. */
function objectId(site: string, device: string): string {
  const plain = `lattice_${site}_${device}`.replace(/[^A-Za-z0-9_-]/g, '_');
  // Add a hash where ids could collide: devices `a.b` and `a_b`, or site `a_b` with `c` and site `a` with `b_c`.
  const exact = `lattice_${site.replaceAll('_', '/')}_${device}`;
  return plain === exact ? plain : `${plain}_${shortHash(exact)}`;
}
