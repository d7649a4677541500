import type { Alert } from '../../core/protocol/index.ts';
import type { FaultTruth } from './truth.ts';

export interface DeviceAlert extends Alert {
  site: string;
  device: string;
}

export interface Score {
  /** Distinct alerts, regardless of duration. */
  alerts: number;
  falseAlerts: number;
  faults: number;
  found: number;
  /** Fraction of alerts that match a fault; null without alerts. */
  precision: number | null;
  /** Fraction of faults that match an alert; null without faults. */
  recall: number | null;
  /** Fraction of fault time covered by an alert. */
  recallOfTime: number | null;
  /** Fraction of alert time covered by a fault. */
  precisionOfTime: number | null;
  byKind: Record<string, { faults: number; found: number }>;
}

interface Stretch {
  fromMs: number;
  toMs: number;
}

interface AlertStretch extends Stretch {
  metric: string;
}

/**
 * An alert matches a fault if they overlap in time and have the same device, and the same metric if the fault has one.
 * `toleranceMs` extends each fault's end.
 */
export function score(truths: readonly FaultTruth[], alerts: readonly DeviceAlert[], toleranceMs: number): Score {
  const alertsOf = stretchesOf(alerts);
  const faultsOf = Map.groupBy(truths, ({ site, device }) => `${site}/${device}`);
  const byKind: Score['byKind'] = {};
  let found = 0;
  for (const truth of truths) {
    const its = alertsOf.get(`${truth.site}/${truth.device}`) ?? [];
    const isFound = its.some((alert) => belong(truth, alert, toleranceMs));
    byKind[truth.kind] ??= { faults: 0, found: 0 };
    const kind = byKind[truth.kind] as { faults: number; found: number };
    kind.faults++;
    if (isFound) kind.found++;
    if (isFound) found++;
  }
  let raised = 0;
  let explained = 0;
  const timeMs = { faults: 0, alerts: 0, both: 0 };
  for (const device of new Set([...alertsOf.keys(), ...faultsOf.keys()])) {
    const its = alertsOf.get(device) ?? [];
    const faults = faultsOf.get(device) ?? [];
    raised += its.length;
    explained += its.filter((alert) => faults.some((truth) => belong(truth, alert, toleranceMs))).length;
    const wrong = union(faults.map(({ fromMs, toMs }) => ({ fromMs, toMs: toMs ?? fromMs })));
    const told = union(its);
    timeMs.faults += lengthMs(wrong);
    timeMs.alerts += lengthMs(told);
    timeMs.both += lengthMs(wrong) + lengthMs(told) - lengthMs(union([...wrong, ...told]));
  }
  return {
    alerts: raised,
    falseAlerts: raised - explained,
    faults: truths.length,
    found,
    precision: part(explained, raised),
    recall: part(found, truths.length),
    recallOfTime: part(timeMs.both, timeMs.faults),
    precisionOfTime: part(timeMs.both, timeMs.alerts),
    byKind,
  };
}

function belong(truth: FaultTruth, alert: AlertStretch, toleranceMs: number): boolean {
  if (truth.metric !== undefined && truth.metric !== alert.metric) return false;
  return alert.fromMs <= (truth.toMs ?? Number.POSITIVE_INFINITY) + toleranceMs && alert.toMs >= truth.fromMs;
}

/** Alert periods by device. An alert that never resolved lasts only until its last message. */
function stretchesOf(alerts: readonly DeviceAlert[]): Map<string, AlertStretch[]> {
  const stretches = new Map<string, AlertStretch[]>();
  const open = new Map<string, AlertStretch>();
  for (const { site, device, metric, fromMs, tsMs } of alerts) {
    const owner = `${site}/${device}`;
    const key = `${owner}/${metric}/${fromMs}`;
    const known = open.get(key);
    if (known !== undefined) {
      known.toMs = Math.max(known.toMs, tsMs);
      continue;
    }
    const stretch = { metric, fromMs, toMs: Math.max(fromMs, tsMs) };
    open.set(key, stretch);
    const its = stretches.get(owner);
    if (its === undefined) stretches.set(owner, [stretch]);
    else its.push(stretch);
  }
  return stretches;
}

function union(stretches: readonly Stretch[]): Stretch[] {
  const all: Stretch[] = [];
  for (const { fromMs, toMs } of stretches.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = all.at(-1);
    if (last !== undefined && fromMs <= last.toMs) last.toMs = Math.max(last.toMs, toMs);
    else all.push({ fromMs, toMs });
  }
  return all;
}

function lengthMs(stretches: readonly Stretch[]): number {
  return stretches.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);
}

function part(some: number, all: number): number | null {
  return all === 0 ? null : some / all;
}

export function scoreText(result: Score): string {
  const percent = (value: number | null): string => (value === null ? 'none' : `${(value * 100).toFixed(1)} %`);
  const rows: [string, string][] = [
    ['precision', `${percent(result.precision)} (${result.alerts} alerts, ${result.falseAlerts} of them false)`],
    ['recall', `${percent(result.recall)} (${result.found} of ${result.faults} faults found)`],
    ['by duration', `precision ${percent(result.precisionOfTime)}, recall ${percent(result.recallOfTime)}`],
    ...Object.entries(result.byKind).map(([kind, { faults, found }]): [string, string] => [
      `  ${kind}`,
      `${found} of ${faults} found`,
    ]),
  ];
  return rows.map(([label, value]) => `${label.padEnd(15)} ${value}\n`).join('');
}
