import type { InputMessage } from '../protocol/index.ts';
import type { InputsConfig } from './config.ts';
import type { RoutedMessage } from './decoder.ts';
import { declareEntities } from './decoders/homeassistant/declare.ts';
import { decodeAnnounced } from './decoders/homeassistant/decode.ts';
import type { Report } from './fields.ts';
import { compilePattern } from './pattern.ts';
import { createInputRouter, type InputRoute, type InputRouter } from './router.ts';

/*
 * Decodes the topics that Home Assistant discovery announces. Rules and built-in decoders take precedence, except for rules that
 * yield, and for patterns that unrelated firmware matches by accident: ESPHome's states, and availability such as `NAME/status`.
 */

/** Topics that discovery never reads: Lattice's own, zigbee2mqtt's, and ESPHome's log, which are busy and hold no announced state. */
const UNANNOUNCED =
  /^(?:\$|mesh\/v1\/|zigbee2mqtt\/|homeassistant\/(?:lattice\/|\w+\/0x[\da-f]{16}\/.*config$))|\/debug$/;
/**
 * Topic paths that both a firmware's decoder and Home Assistant discovery read: availability, and Tasmota's command responses, of which the
 * Tasmota decoder takes only the relays.
 */
const SHARED_PATHS = ['status', 'online', 'LWT', 'RESULT'];
/** The decoders that leave an announced topic to discovery, which read collectd's before it had a decoder. */
const YIELDING = ['esphome', 'collectd'];

/** The topics of discovery messages; none if the input is off. */
export function discoveryFilters({ disabled, aliases }: InputsConfig): string[] {
  if (disabled.includes('homeassistant')) return [];
  const prefixes = ['homeassistant', ...Object.keys(aliases).filter((prefix) => aliases[prefix] === 'homeassistant')];
  return prefixes.flatMap((prefix) => [`${prefix}/+/+/config`, `${prefix}/+/+/+/config`]);
}

/** Whether brokers ingest the topic for an account that may publish discovery messages. */
export function isAnnounceable(topic: string, routeOf: InputRouter): boolean {
  // A Bluetooth sensor stays on its own shard, whichever receiver hears it.
  if (topic.includes('/BTtoMQTT/') && routeOf(topic)?.input === 'openmqttgateway') return false;
  return !UNANNOUNCED.test(topic) && unlessYielding(routeOf(topic))?.input !== 'rule';
}

const unlessYielding = (route: InputRoute | undefined): InputRoute | undefined =>
  route?.input === 'rule' && route.rule.yields ? undefined : route;

export const isShared = ({ input, captures }: InputRoute): boolean =>
  input !== 'rule' && SHARED_PATHS.includes(captures['path'] ?? '');

/**
 * Reports unused input. Without `keys`, nothing decoded the message. With `keys`, Home Assistant discovery decoded it, and `keys` lists the
 * payload's unused keys, if any.
 */
export type OnUnread = (message: InputMessage, keys?: string[]) => void;

/** Decodes a message by discovery; undefined leaves it to its rule or decoder. `scopeOf` gives its account's declarations. */
export type Discovery = (
  message: InputMessage,
  route: InputRoute | undefined,
  scopeOf: (input: string, key: string) => Pick<RoutedMessage, 'declared' | 'recent'>,
) => Report[] | undefined;

export function createDiscovery(config: InputsConfig, onUnread?: OnUnread): Discovery | undefined {
  if (config.disabled.includes('homeassistant')) return undefined;
  // Route as if no decoder were disabled, so that discovery does not store the topics of a decoder that the user turned off.
  const ownerOf = createInputRouter({ ...config, disabled: [] });
  const ignored = config.rules.filter(({ format }) => format === 'ignore').map(({ topic }) => compilePattern(topic));
  return (received, route, scopeOf) => {
    const { topic, payload, receivedMs, account } = received;
    const isConfig = route?.input === 'homeassistant';
    if (
      route !== undefined &&
      unlessYielding(route) &&
      !isConfig &&
      !YIELDING.includes(route.input) &&
      !isShared(route)
    )
      return undefined;
    if (route === undefined && ignored.some((pattern) => pattern.test(topic))) return [];
    const path = isConfig ? (route.captures['path'] as string) : topic;
    const message = {
      topic,
      key: account,
      path,
      captures: {},
      payload,
      receivedMs,
      onUnreadKeys: (keys: string[]) => onUnread?.(received, keys),
      ...scopeOf('homeassistant', account),
    };
    if (!isConfig) return decodeAnnounced(message);
    declareEntities(message, (stateTopic, { steps, unit, words }, deviceClass) => {
      const owner = unlessYielding(ownerOf(stateTopic));
      if (owner === undefined || owner.input === 'collectd' || isShared(owner)) return UNANNOUNCED.test(stateTopic);
      if (owner.input !== 'esphome') return true;
      const declaration = owner.key === route.key ? [unit, deviceClass] : [unit, deviceClass, true];
      scopeOf('esphome', owner.key).declared.set(owner.captures['path'] as string, unit && declaration);
      scopeOf('esphome', owner.key).declared.set(`states/${owner.captures['path']}`, words);
      // Leave the topic to the ESPHome decoder only if the entity has no template, since real ESPHome nodes use none.
      return steps?.length === 1 && steps[0]?.[0] === 'value';
    });
    return [];
  };
}
