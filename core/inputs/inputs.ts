import {
  deviceKey,
  type InputDecoder,
  type InputMessage,
  type Observation,
  type PayloadRules,
} from '../protocol/index.ts';
import { forAddedRules, type RuledMessage } from './added-rules.ts';
import type { InputsConfig } from './config.ts';
import { Access, type DeclarationStore, Declarations, recentOf, volatileStore } from './declarations.ts';
import type { Report, RoutedMessage } from './decoder.ts';
import { DECODERS, descriptorOf } from './decoders/index.ts';
import { createDiscovery, isAvailability } from './discovery.ts';
import { storeFields } from './fields.ts';
import { assignNames } from './names.ts';
import { refine, refinementFinder } from './refine.ts';
import { createInputRouter, type InputRoute } from './router.ts';
import { decodeByRule } from './rule.ts';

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
  onUnread?: (message: InputMessage) => void,
): InputDecoder {
  const recentStore = volatileStore();
  const decodersFor = forAddedRules(config, (all) => ({
    decode: createDecoder(all, store, recentStore, onUnread),
    refinementOf: refinementFinder(all),
  }));
  return (message: RuledMessage, storedAs) => {
    const { decode, refinementOf } = decodersFor(message.addedRules);
    const [observations, rule] = [decode(message, storedAs), refinementOf(message.topic)];
    if (rule === undefined) return observations;
    const access = new Access(store, message, false);
    return observations?.map((each) => (each.input === 'rule' ? each : refine(rule, each, access)));
  };
}

function createDecoder(
  config: InputsConfig,
  store: DeclarationStore,
  recentStore: DeclarationStore,
  onUnread: ((message: InputMessage) => void) | undefined,
): InputDecoder {
  const routeOf = createInputRouter(config);
  const discover = createDiscovery(config);

  return (message, storedAs = (name) => name) => {
    const { topic, payload, receivedMs, account } = message;
    const route = routeOf(topic);
    const access = new Access(store, message, PAYLOAD_RULES.get(route?.input) !== undefined);
    const scopeOf = (input: string, key: string): Pick<RoutedMessage, 'declared' | 'recent'> => {
      // Scope decoder state by account, so that no account can set units or aliases for another account's devices.
      const scope = `${input}/${account}/${key}`;
      return { declared: new Declarations(access, scope), recent: recentOf(access, recentStore, scope) };
    };
    const observe = ({ fields, ...report }: Report, input: string): Observation => {
      if (fields !== undefined) {
        const deviceOf = (): string => {
          const { site = '', device } = storedAs(report);
          return deviceKey(site, device);
        };
        report.issues = [...(report.issues ?? [])];
        storeFields(report, fields, assignNames(fields, deviceOf, access, report.issues));
      }
      return Object.assign(report, { input, basis: access.basis });
    };
    const decode = (found: InputRoute): Observation[] => {
      const { input, key, captures } = found;
      const path = captures['path'] ?? '';
      // Ignore an empty payload, which only clears a retained message, unless it clears a Homie unit.
      if (payload.byteLength === 0 && !path.endsWith('$unit')) return [];
      const routed: RoutedMessage = { topic, key, path, captures, payload, receivedMs, ...scopeOf(input, key) };
      if (input === 'rule') return decodeByRule(found.rule, routed, access).map((report) => observe(report, input));
      const { decode: read, switching } = descriptorOf(input);
      return read(routed).map((report) => {
        if (switching && report.fields?.some(({ source, name = source }) => switching.outputs.test(name)))
          report.address ??= switching.addressOf(routed, report.device);
        return observe(report, input);
      });
    };

    const announced = discover?.(message, route, scopeOf)?.map((report) => observe(report, 'homeassistant'));
    if (announced !== undefined) return route && isAvailability(route) ? [...decode(route), ...announced] : announced;
    if (route !== undefined) return decode(route);
    if (discover === undefined || account === '') return undefined;
    if (!message.isTrial) onUnread?.(message);
    return [];
  };
}
