import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import type { AlertRuleRequest } from '../../../core/protocol/index.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import { type Figure, median, rounded } from '../figures.ts';

const COST_PERCENT_MAX = 5;
const CONDITIONS = ['temperature >', 'humidity >', 'battery >', 'temperature <'];

/** Adds alert rules that never fire: 50% for one device, 25% for a name pattern, 24% for all devices, and 1% `silent` rules. */
export async function addRules(endpoints: Endpoints, count: number, devices: readonly string[]): Promise<void> {
  for (let at = 0; at < count; at++) {
    const name = devices[at % devices.length] as string;
    const condition = CONDITIONS[(at >> 2) % CONDITIONS.length] as string;
    const rule: AlertRuleRequest = {
      name: `rule-${at}`,
      when: at % 100 === 99 ? 'silent' : `${condition} ${condition.endsWith('>') ? 100 + at : -at}`,
      device: [name, name, `${name.slice(0, -1)}*`, '*'][at % 4],
    };
    await callGateways(endpoints, ALERTS.add, { body: rule });
  }
}

/** Both lists have the CPU time of each round, in µs for one reading. */
export function costFigure(count: number, without: readonly number[], withRules: readonly number[]): Figure {
  const value = rounded(100 * (median(withRules) / median(without) - 1), 1);
  return {
    name: `CPU cost of ${count} alert rules`,
    value,
    unit: '%',
    goal: `< ${COST_PERCENT_MAX}`,
    ok: value < COST_PERCENT_MAX,
    peer: 0,
    ratio: null,
  };
}
