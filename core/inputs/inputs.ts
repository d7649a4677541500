import {
  deviceKey,
  fieldName,
  type InputDecoder,
  type Observation,
  type PayloadRules,
  spend,
} from '../protocol/index.ts';
import { forAddedRules, type RuledMessage } from './added-rules.ts';
import { unpack } from './codec/unpack.ts';
import type { InputsConfig } from './config.ts';
import { Access, type DeclarationStore, Declarations, type Recents, recentOf, volatileStore } from './declarations.ts';
import type { RoutedMessage } from './decoder.ts';
import { endOffTimers } from './decoders/homeassistant/off-delay.ts';
import { DECODERS, descriptorOf } from './decoders/index.ts';
import { decodeInfluxPoints } from './decoders/influxdb/decode.ts';
import { createDiscovery, isShared, type OnUnread } from './discovery.ts';
import type { Report } from './fields.ts';
import { storeFields, withSpelledNames, withStatedUnits } from './fields.ts';
import { assignNames, hasNames } from './names.ts';
import { refine, refinementFinder } from './refine.ts';
import { createInputRouter, type InputRoute } from './router.ts';
import { decodeByRule, optionNames } from './rule.ts';

/** Each decoder's rules for cached decoding plans. A decoder without rules decodes every message in full. */
export const PAYLOAD_RULES: ReadonlyMap<string | undefined, PayloadRules | undefined> = new Map(
  DECODERS.map(({ name, payloadRules }) => [name, payloadRules]),
);

/**
 * Creates the decoder for all topics outside `mesh/v1/`. `onUnread` gets the messages that match no decoder, rule or Home
 * Assistant discovery message.
 */
export function createInputs(
  config: InputsConfig,
  store: DeclarationStore = volatileStore(),
  onUnread?: OnUnread,
): InputDecoder {
  const recentStore: Recents = new Map();
  const decoderFor = forAddedRules(config, (all) => createDecoder(all, store, recentStore, onUnread));
  return (message: RuledMessage, storedAs, fieldsOf) => decoderFor(message.addedRules)(message, storedAs, fieldsOf);
}

function createDecoder(
  config: InputsConfig,
  store: DeclarationStore,
  recentStore: Recents,
  onUnread: OnUnread | undefined,
): InputDecoder {
  const routeOf = createInputRouter(config);
  const discover = createDiscovery(config, onUnread);
  const refinementOf = refinementFinder(config);
  const codecRuleOf = refinementFinder({ ...config, rules: config.rules.filter(({ codec }) => codec) });

  return (message, storedAs = (name) => name, fieldsOf) => {
    const { topic, payload, receivedMs, account } = message;
    const route = routeOf(topic);
    const access = new Access(store, message, PAYLOAD_RULES.get(route?.input) !== undefined);
    const scopeOf = (input: string, key: string): Pick<RoutedMessage, 'declared' | 'recent'> => {
      // Scope decoder state by account, so that no account can set units or aliases for another account's devices.
      const scope = `${input}/${account}/${key}`;
      return { declared: new Declarations(access, scope), recent: recentOf(access, recentStore, message, scope) };
    };
    const keyOf = (report: Report): string => {
      const { site = '', device } = storedAs(report);
      return deviceKey(site, device);
    };
    const namedByRules = (): string[] =>
      [route?.input === 'rule' ? route.rule : refinementOf(topic), codecRuleOf(topic)].flatMap((rule) =>
        rule ? optionNames(rule) : [],
      );
    const observe = ({ fields: leaves, ...report }: Report, input: string, ofTopic = topic): Observation => {
      if (leaves !== undefined) {
        spend(report.device.length + (typeof report.time === 'string' ? report.time.length : 0), 'readings');
        for (const { source, name = '', label = '', unit = '' } of leaves)
          spend((source.length + name.length + label.length + unit.length) / 4, 'field names');
        const deviceOf = (): string => keyOf(report);
        const fields = withSpelledNames(input === 'rule' ? leaves : withStatedUnits(leaves)).filter(
          ({ isSuperseded, source, name = source }) =>
            !isSuperseded ||
            store.changedMs?.(deviceOf(), fieldName(name)) !== undefined ||
            namedByRules().includes(source),
        );
        report.issues = [...(report.issues ?? [])];
        storeFields(report, fields, assignNames(fields, deviceOf, access, report.issues));
      }
      const observation = Object.assign(report, { input, basis: access.basis });
      const rule = input === 'rule' ? undefined : refinementOf(ofTopic);
      if (rule === undefined) return observation;
      // A codec's own options, such as its units, also hold for a device that has a narrower rule.
      const codecRule = codecRuleOf(ofTopic) ?? rule;
      observation.rule = codecRule.topic;
      return refine(rule, codecRule === rule ? observation : refine(codecRule, observation, access), access);
    };
    const decode = (found: InputRoute): Observation[] => {
      const { input, key, captures } = found;
      const path = captures['path'] ?? '';
      // Ignore an empty payload, which only clears a retained message, unless it clears a Homie unit or is Protobuf's zeros.
      if (payload.byteLength === 0 && !path.endsWith('$unit') && !(input === 'rule' && found.rule.proto)) return [];
      const id = message.isTrial ? undefined : (message.tieBreak ?? receivedMs);
      const declaredFor = (other: string): Declarations => scopeOf(input, other).declared;
      const codecRule = codecRuleOf(topic);
      const routed: RoutedMessage = {
        id,
        topic,
        key,
        path,
        captures,
        payload,
        receivedMs,
        arrivedMs: message.arrivedMs,
        isUndated: message.isUndated,
        declaredFor,
        slice: message.slice,
        namesInUse: (device) => [...namedByRules(), ...(fieldsOf?.({ device }) ?? [])],
        unpack: codecRule && (() => unpack(codecRule, routed)),
        ...scopeOf(input, key),
      };
      if (input === 'rule')
        return decodeByRule(found.rule, routed, access, fieldsOf).map((report) =>
          observe({ ...report, rule: found.rule.topic }, input),
        );
      if (input === 'influxdb') return decodeInfluxPoints(routed).map((report) => observe(report, input));
      const { decode: read, switching } = descriptorOf(input);
      return read(routed).flatMap((report) => {
        if (report.isCopy && refinementOf(topic) === undefined) return [];
        if (switching && report.fields?.some(({ source, name = source }) => switching.outputs.test(name)))
          report.address ??= switching.addressOf(routed, report.device);
        return observe(report, input, report.topics?.find(refinementOf) ?? report.topics?.[0]);
      });
    };

    if (message.isOffDelay) {
      // Skips the timers of removed devices, since an "off" reading would re-create the device. A removed device has no stored field names.
      return endOffTimers({ ...scopeOf('homeassistant', account), receivedMs })
        .filter(([, report]) => hasNames(keyOf(report), access))
        .map(([ofTopic, report]) => observe(report, 'homeassistant', ofTopic));
    }
    const announced = discover?.(message, route, scopeOf)?.map((report) => observe(report, 'homeassistant'));
    if (announced !== undefined) return route && isShared(route) ? [...decode(route), ...announced] : announced;
    if (route !== undefined) {
      const found = decode(route);
      return found.length === 0 && route.input !== 'rule' && route.fallback ? decode(route.fallback) : found;
    }
    if (discover === undefined || account === '') return undefined;
    if (!message.isTrial) onUnread?.(message);
    return [];
  };
}
