import type { MetricAlerts } from '../../../core/operations/alerts.ts';
import { quantityOf, selects } from './core/index.ts';
import type { Directory } from './directory.ts';
import type { Mirror } from './mirror.ts';
import type { EventRecord } from './records.ts';
import { activeAlerts } from './views.ts';

export const firesOnAnyCheck = (when: string): boolean => !/\b(?:and|not)\b|&&|!(?!=)/i.test(when);

/** The fixed limits that rules set for a device's metric, in the metric's own unit, and the firings that are still in the history. */
export function metricAlerts(
  { mirror, directory }: { mirror: Mirror; directory: Pick<Directory, 'entryOf' | 'locationOf'> },
  { device, metric }: { device: string; metric: string },
  events: EventRecord[],
  nowMs: number,
): MetricAlerts {
  const quantity = quantityOf(metric, directory.entryOf(device));
  const thresholds: MetricAlerts['thresholds'] = [];
  const watching = new Set<string>();
  for (const { name: rule, label, condition, selector } of mirror.rules.values()) {
    const isCovered = selects(selector, device, directory.locationOf(device));
    for (const { inputs, operator, limit } of condition.kind === 'threshold' ? condition.checks : []) {
      const input = inputs.find(
        (each) =>
          each.metric === (each.isQuantity ? quantity?.name : metric) &&
          (each.device === undefined ? isCovered : each.device === device),
      );
      if (input === undefined) continue;
      watching.add(rule);
      if (typeof limit !== 'number' || !/^[<>]/.test(operator)) continue;
      // A limit on a quantity is in the quantity's unit. Conversions are linear, so two values give the inverse.
      const [zero = 0, thousand = 1_000] = input.isQuantity ? [0, 1_000].map((each) => quantity?.convert(each)) : [];
      thresholds.push({
        rule,
        label,
        operator,
        value: Number((((limit - zero) * 1_000) / (thousand - zero)).toPrecision(9)),
      });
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
