import type { InputDecoder, InputMessage, Observation, PayloadRules } from '../protocol/index.ts';
import type { InputsConfig } from './config.ts';
import { type DeclarationStore, Declarations, volatileStore } from './declarations.ts';
import type { RoutedMessage } from './decoder.ts';
import { DECODERS, descriptorOf } from './decoders/index.ts';
import { createDiscovery, isAvailability } from './discovery.ts';
import { createInputRouter, type InputRoute } from './router.ts';
import { decodeByRule } from './rule.ts';

/** By input. Messages of the other inputs are decoded one by one. */
export const PAYLOAD_RULES: ReadonlyMap<string | undefined, PayloadRules | undefined> = new Map(
  DECODERS.map(({ name, payloadRules }) => [name, payloadRules]),
);

/** The decoder of all topics outside `mesh/v1/`. `onUnread` gets the messages that were ingested in case discovery named them. */
export function createInputs(
  config: InputsConfig,
  store: DeclarationStore = volatileStore(),
  onUnread?: (message: InputMessage) => void,
): InputDecoder {
  const routeOf = createInputRouter(config);
  const discover = createDiscovery(config);
  const recentStore = volatileStore();

  function scopeOf({ account }: InputMessage, input: string, key: string): Pick<RoutedMessage, 'declared' | 'recent'> {
    // With the account in the scope, nobody can declare units or aliases for another's device.
    const scope = `${input}/${account}/${key}`;
    return { declared: new Declarations(store, scope), recent: new Declarations(recentStore, scope) };
  }

  function decode(received: InputMessage, route: InputRoute): Observation[] {
    const { payload, receivedMs } = received;
    const { input, key, captures } = route;
    const path = captures['path'] ?? '';
    // An empty payload only clears a retained message.
    if (payload.byteLength === 0 && !path.endsWith('$unit')) return [];
    const { declared, recent } = scopeOf(received, input, key);
    const message: RoutedMessage = { key, path, captures, payload, receivedMs, declared, recent };
    const reports = input === 'rule' ? decodeByRule(route.rule, message) : descriptorOf(input).decode(message);
    return reports.map((report) => Object.assign(report, { input }));
  }

  return (message) => {
    const route = routeOf(message.topic);
    const announced = discover?.(message, route, scopeOf)?.map((report) => ({ ...report, input: 'homeassistant' }));
    if (announced !== undefined)
      return route && isAvailability(route) ? [...decode(message, route), ...announced] : announced;
    if (route !== undefined) return decode(message, route);
    if (discover === undefined || message.account === '') return undefined;
    onUnread?.(message);
    return [];
  };
}
