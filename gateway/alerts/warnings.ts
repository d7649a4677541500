import { oneLine } from '../../core/command/output.ts';
import type { Detector } from '../analytics/anomalies/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import { isAboutDevices, levelOf, matches, nodeLevels, type Rule, type SiteView } from './core/index.ts';

const NAMED_MAX = 8;

export interface WarningSources extends Pick<SiteView, 'gateways' | 'reports'> {
  devices: ReadonlyMap<string, Pick<DeviceEntry, 'metrics' | 'lastSeenMs'>>;
  detector: Pick<Detector, 'monitors'> | undefined;
}

/** Why a rule cannot fire as its author expects. */
export function warningsOf(rule: Rule, sources: WarningSources): string[] {
  const { condition, device: pattern } = rule;
  const { devices, detector, reports } = sources;
  if (!isAboutDevices(condition)) {
    const nodes = [...nodeLevels(rule, sources, 0).keys()];
    return nodes.some((node) => matches(pattern, node))
      ? []
      : [`No broker or gateway matches ${pattern}. Names: ${listed(nodes)}.`];
  }
  if (condition.kind === 'anomaly' && detector === undefined)
    return ['Anomaly detection is disabled (anomalies.enabled).'];
  const names = (pattern.includes('*') ? [...devices.keys()] : [pattern]).filter(
    (name) => devices.has(name) && matches(pattern, name),
  );
  if (names.length === 0)
    return [pattern === '*' ? 'No device has reported yet.' : `No device that has reported matches ${pattern}.`];
  if (!('metric' in condition)) return [];
  const { metric } = condition;
  const metricsOf = (name: string): DeviceEntry['metrics'] => devices.get(name)?.metrics ?? {};
  const lagging = reports
    .flatMap((report) => report.lagging)
    .filter((name) => matches(pattern, name) && (metric === undefined || Object.hasOwn(metricsOf(name), metric)));
  const warnings =
    lagging.length === 0
      ? []
      : [`Readings of ${listed(lagging)} arrive over 5 min old and are not evaluated; check their clocks.`];
  const reported = (): string[] => [...new Set(names.flatMap((name) => Object.keys(metricsOf(name))))].sort();
  if (metric !== undefined && !names.some((name) => Object.hasOwn(metricsOf(name), metric))) {
    const start = metric.slice(0, 3).toLowerCase();
    const similar = reported().filter((name) => name.toLowerCase().includes(start));
    const hint = listed(similar.length > 0 ? similar : reported());
    warnings.push(`No matching device reports ${metric}.${hint === '' ? '' : ` They report: ${hint}.`}`);
  } else if (condition.kind === 'anomaly') {
    if (!(metric === undefined ? reported() : [metric]).some((name) => detector?.monitors(name)))
      warnings.push(`The anomaly detector does not monitor ${metric ?? 'their metrics'}; see anomalies.metrics.`);
  } else {
    const isComparable = (name: string): boolean => {
      const value = metricsOf(name)[condition.metric] ?? undefined;
      return value !== undefined && levelOf(condition, 0, value) !== undefined;
    };
    if (!names.some(isComparable)) warnings.push(`The latest values of ${metric} are text or unavailable.`);
  }
  return warnings;
}

function listed(names: readonly string[]): string {
  const shown = names.slice(0, NAMED_MAX).map((name) => oneLine(name, 64));
  return `${shown.join(', ')}${names.length > NAMED_MAX ? ', …' : ''}`;
}
