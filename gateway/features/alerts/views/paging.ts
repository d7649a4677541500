import type { ActiveAlert, AlertCount } from '../../../../core/protocol/alerts/alert-rules.ts';

const SEVERITIES = ['critical', 'warning', 'info'];

/** Sorts firing alerts first, then by severity, with silenced ones last. Within a severity, those that nobody has answered lead. */
export function byUrgency(a: ActiveAlert, b: ActiveAlert): number {
  const rank = ({ state, isSilenced, severity = 'critical', ack, isMissing }: ActiveAlert): number =>
    3 * (state === 'pending' ? 4 : isSilenced ? 3 : SEVERITIES.indexOf(severity)) + (ack ? 2 : isMissing ? 1 : 0);
  return rank(a) - rank(b);
}

/** Counts the alerts that differ only in their device, metric and times. */
export function countAlerts(active: readonly ActiveAlert[]): AlertCount[] {
  const counts = new Map<string, AlertCount>();
  for (const { rule, state, severity, isSilenced, isMissing, isFlapping, ack } of active) {
    const kind = { rule, state, severity, isSilenced, isMissing, isFlapping, isAcknowledged: ack !== undefined };
    counts.getOrInsertComputed(Object.values(kind).join(), () => ({ ...kind, count: 0 })).count++;
  }
  return [...counts.values()];
}
