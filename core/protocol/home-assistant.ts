import { createHash } from 'node:crypto';
import type { DeviceMeta } from './device-meta.ts';
import { metricOf } from './metrics.ts';
import type { MetricValue } from './reading.ts';
import { meshTopic } from './topics.ts';

/** Home Assistant says `online` here when it starts; discovery is published again then. */
export const HOME_ASSISTANT_STATUS_TOPIC = 'homeassistant/status';

/**
 * `home-assistant`: one message for a device, https://www.home-assistant.io/integrations/mqtt/#device-discovery-payload
 *
 * `openhab`: one for each sensor, https://www.home-assistant.io/integrations/mqtt/#single-component-discovery-payload, which is all that openHAB
 * understands (https://www.openhab.org/addons/bindings/mqtt.homeassistant/). It has one availability for the whole device, so that of single
 * sensors is left out.
 */
export const DISCOVERY_FORMS = ['home-assistant', 'openhab'] as const;
export type DiscoveryForm = (typeof DISCOVERY_FORMS)[number];

export interface DiscoveredDevice {
  site: string;
  device: string;
  meta: DeviceMeta | undefined;
  /** The metrics seen so far, with a value each, from which the kind of sensor follows. */
  metrics: Record<string, MetricValue>;
  /** Whether the device publishes `availability`; without it Home Assistant would show the device as away for ever. */
  hasAvailability: boolean;
  softwareVersion: string;
}

/** The retained messages that make a device show up with one sensor per metric. */
export function discoveryMessages(
  input: DiscoveredDevice,
  form: DiscoveryForm,
): { topic: string; payload: Record<string, unknown> }[] {
  const { site, device, hasAvailability } = input;
  const id = objectId(site, device);
  // No metric has a dash in its name: `kitchen` with `air_humidity` is not `kitchen_air` with `humidity`.
  const idOf = (name: string): string => `${id}${device.includes('_') ? '-' : '_'}${name}`;
  const names = Object.keys(input.metrics).sort();
  const common = { ...aboutDevice(input, id), stat_t: meshTopic(site, device, 'state'), qos: 1 };
  if (form === 'openhab') {
    const away = hasAvailability ? { avty_t: meshTopic(site, device, 'availability') } : {};
    return names.map((name) => {
      const { p: platform, ...sensor } = component(idOf(name), name, input.metrics[name] as MetricValue);
      return { topic: `homeassistant/${platform}/${id}/${name}/config`, payload: { ...sensor, ...common, ...away } };
    });
  }
  const components = names.map((name) => [
    name,
    { ...component(idOf(name), name, input.metrics[name] as MetricValue), ...availability(input, name) },
  ]);
  return [{ topic: `homeassistant/device/${id}/config`, payload: { ...common, cmps: Object.fromEntries(components) } }];
}

/** Filters that match a device's discovery topics in either form. */
export function discoveryFilters(site: string, device: string): string[] {
  const id = objectId(site, device);
  return [`homeassistant/device/${id}/config`, `homeassistant/+/${id}/+/config`];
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

function component(uniqueId: string, name: string, value: MetricValue): { p: string } & Record<string, unknown> {
  if (typeof value === 'boolean') {
    return {
      p: 'binary_sensor',
      name,
      uniq_id: uniqueId,
      val_tpl: template(name, `'ON' if value_json.${name} else 'OFF'`),
    };
  }
  const common = { uniq_id: uniqueId, val_tpl: template(name, `value_json.${name}`) };
  const metric = metricOf(name);
  // Two sensors of a kind would else have one name.
  const number = /_\d+$/.exec(name)?.[0].replace('_', ' ') ?? '';
  return {
    p: 'sensor',
    name: metric === undefined ? name : `${metric.label}${number}`,
    ...common,
    ...(metric?.haDeviceClass === undefined ? {} : { dev_cla: metric.haDeviceClass }),
    ...(metric?.haUnit === undefined ? {} : { unit_of_meas: metric.haUnit }),
    ...(typeof value === 'number' ? { stat_cla: 'measurement' } : {}),
    ...(metric === undefined ? {} : { sug_dsp_prc: metric.decimals }),
  };
}

/** What a reading says of a metric. It need not name all of them; nothing changes by an empty text. */
function template(name: string, expression: string): string {
  return `{% if '${name}' in value_json %}{{ ${expression} }}{% endif %}`;
}

/** A sensor is there while its device is and gives it a value. */
function availability({ site, device, hasAvailability }: DiscoveredDevice, name: string): Record<string, unknown> {
  const ofSensor = template(name, `'offline' if value_json.${name} is none else 'online'`);
  return {
    avty: [
      ...(hasAvailability ? [{ t: meshTopic(site, device, 'availability') }] : []),
      { t: meshTopic(site, device, 'state'), val_tpl: ofSensor },
    ],
    avty_mode: 'all',
  };
}

/** Home Assistant's object ids are letters, digits, dash and underscore. */
function objectId(site: string, device: string): string {
  const plain = `lattice_${site}_${device}`.replace(/[^A-Za-z0-9_-]/g, '_');
  // `a.b` and `a_b` are two devices, and so are `c` of the site `a_b` and `b_c` of `a`. A hash tells them apart.
  const exact = `lattice_${site.replaceAll('_', '/')}_${device}`;
  return plain === exact ? plain : `${plain}_${createHash('sha256').update(exact).digest('hex').slice(0, 8)}`;
}
