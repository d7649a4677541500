import { resolve } from 'node:path';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { type InputRule, sourceOf } from '../../core/inputs/index.ts';
import { INPUTS, type InputsView } from '../../core/operations/inputs.ts';
import { type Endpoints, loadEndpoints } from '../../core/site/local-mesh/index.ts';

/** Fetches the site's inputs, or undefined if no gateway responds. For commands that can work without them. */
export function inputsIfKnown(site: Endpoints): Promise<InputsView | undefined> {
  return callGateways(site, INPUTS.list, { timeoutMs: 4_000 }).catch(() => undefined);
}

/** The input rules added at runtime, which only a running site knows; with sources for an operator. Throws as loadEndpoints does. */
export async function addedRules(dataDir: string): Promise<InputRule[]> {
  const site = loadEndpoints(resolve(dataDir));
  const rulesOf = (view?: InputsView): InputRule[] => view?.rules.map(({ rule }) => rule) ?? [];
  const rules = rulesOf(await inputsIfKnown(site));
  return rules.some(sourceOf) ? callGateways(site, INPUTS.sources, {}).then(rulesOf, () => rules) : rules;
}
