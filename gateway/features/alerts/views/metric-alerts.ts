import type { Recorded } from '../../../../core/hub/records.ts';
import type { MetricAlerts } from '../../../../core/operations/alerts.ts';
import { isSameText } from '../../../../core/protocol/index.ts';
import type { EventRecord } from '../../notifications/index.ts';
import { conditionFor, isSelected, quantityOf, type Rule } from '../core/index.ts';
import type { Directory } from '../state/directory.ts';
import type { Mirror } from '../state/mirror.ts';
import { activeAlerts } from './views.ts';

type LimitCheck = Exclude<Recorded<'rule'>['checks'], string>[number];
type Check = Pick<LimitCheck, 'inputs'> & { operator: string; limit?: unknown };

const isFixed = (check: Check): check is LimitCheck =>
  typeof check.limit === 'number' && /^[<>]/.test(check.operator) && !check.inputs.some((input) => 'window' in input);
const checksOf = (condition: Rule['condition']): Check[] => (condition.kind === 'threshold' ? condition.checks : []);

/**
 * A rule's comparisons with a constant limit, such as `temperature > 8`. Empty if the condition uses `and` or `not`, since crossing one
 * limit then need not fire the rule.
 */
export const limitChecks = ({ when, condition }: Pick<Rule, 'when' | 'condition'>): LimitCheck[] =>
  /(?<!@)\b(?:and|not)\b|&&|!(?!=)/i.test(when) ? [] : checksOf(condition).filter(isFixed);

/** The checks that read a device's metric. A fixed limit has its `value` in the metric's own unit. */
export function checksOn(
  checks: Check[],
  { device, metric, isCovered }: { device: string; metric: string; isCovered: boolean },
  entry: ReturnType<Directory['entryOf']>,
): { operator: string; value?: number; isQuantity?: boolean | undefined }[] {
  const quantity = quantityOf(metric, entry);
  return checks.flatMap((check) => {
    const input = check.inputs.find(
      (each) =>
        isSameText(each.metric, each.isQuantity ? quantity?.name : metric) &&
        (each.device === undefined ? isCovered : each.device === device),
    );
    if (input === undefined) return [];
    if (!isFixed(check)) return { operator: check.operator };
    // A limit on a quantity, as in `any temperature > 8`, is in the quantity's standard unit. `convert` goes from the metric's unit to the
    // standard one and is linear, so its results for 0 and 1,000 are enough to convert the limit back.
    const [zero = 0, thousand = 1_000] = input.isQuantity ? [0, 1_000].map((each) => quantity?.convert(each)) : [];
    const value = Number((((check.limit - zero) * 1_000) / (thousand - zero)).toPrecision(9));
    return { operator: check.operator, value, isQuantity: input.isQuantity };
  });
}

/** The fixed limits that rules set for a device's metric, in the metric's own unit, and the firings that are still in the history. */
export function metricAlerts(
  { mirror, directory }: { mirror: Mirror; directory: Pick<Directory, 'entryOf' | 'locationOf' | 'factsOf'> },
  { device, metric }: { device: string; metric: string },
  events: EventRecord[],
  nowMs: number,
): MetricAlerts {
  const entry = directory.entryOf(device);
  const thresholds: MetricAlerts['thresholds'] = [];
  const watching = new Set<string>();
  for (const { name: rule, label, condition, selector } of mirror.rules.values()) {
    const isCovered = isSelected(selector, device, directory);
    const checks = checksOf((isCovered && conditionFor(condition, device, directory)) || condition);
    for (const { operator, value } of checksOn(checks, { device, metric, isCovered }, entry)) {
      watching.add(rule);
      if (value !== undefined) thresholds.push({ rule, label, operator, value });
    }
  }
  const ended = events
    .map(({ notification }) => notification)
    .filter(({ state, devices }) => state === 'resolved' && devices.includes(device));
  const active = activeAlerts(mirror, nowMs).filter((alert) => alert.state === 'firing' && alert.device === device);
  const firings = [...ended, ...active]
    .filter(({ isMissing }) => !isMissing)
    .filter((alert) => (alert.metric === undefined ? watching.has(alert.rule) : alert.metric === metric))
    .map((alert) => ({ rule: alert.rule, fromMs: alert.sinceMs, ...('atMs' in alert && { toMs: alert.atMs }) }));
  return { thresholds, firings };
}
