import type { InputDecoder, PayloadRules } from '../protocol/index.ts';
import type { InputsConfig } from './config.ts';
import { type DeclarationStore, Declarations, volatileStore } from './declarations.ts';
import type { RoutedMessage } from './decoder.ts';
import { DECODERS, descriptorOf } from './decoders/index.ts';
import { createInputRouter } from './router.ts';
import { decodeByRule } from './rule.ts';

/** By input. Messages of the other inputs are decoded one by one. */
export const PAYLOAD_RULES: ReadonlyMap<string | undefined, PayloadRules | undefined> = new Map(
  DECODERS.map(({ name, payloadRules }) => [name, payloadRules]),
);

/** The decoder of all topics outside `mesh/v1/`. */
export function createInputs(config: InputsConfig, store: DeclarationStore = volatileStore()): InputDecoder {
  const routeOf = createInputRouter(config);
  const recentStore = volatileStore();
  return ({ topic, payload, receivedMs, account }) => {
    const route = routeOf(topic);
    if (route === undefined) return undefined;
    const { input, key, captures } = route;
    const path = captures['path'] ?? '';
    // An empty payload only clears a retained message.
    if (payload.byteLength === 0 && !path.endsWith('$unit')) return [];
    // With the account in the scope, nobody can declare units or aliases for another's device.
    const scope = `${input}/${account}/${key}`;
    const declared = new Declarations(store, scope);
    const recent = new Declarations(recentStore, scope);
    const message: RoutedMessage = { key, path, captures, payload, receivedMs, declared, recent };
    const reports = input === 'rule' ? decodeByRule(route.rule, message) : descriptorOf(input).decode(message);
    return reports.map((report) => Object.assign(report, { input }));
  };
}
