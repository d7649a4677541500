import type { Summary } from './fleet-stats.ts';
import type { Percentiles } from './latencies.ts';
import type { ReadingSummary } from './reading-counts.ts';

export function summaryText(summary: Summary): string {
  const rows: [string, string][] = [
    ['devices', `${summary.devices}, ${summary.reconnects} reconnects`],
    ['sent', `${summary.sent} readings in ${summary.durationS.toFixed(1)} s, ${summary.ratePerS.toFixed(1)}/s`],
    ['acknowledged', String(summary.acknowledged)],
    ...(summary.unconfirmed === 0 ? [] : [['unconfirmed', `${summary.unconfirmed} (QoS 0)`] as [string, string]]),
    ['outstanding', String(summary.outstanding)],
    ['dropped', String(summary.dropped)],
    ['to PUBACK', percentilesText(summary.latencyMs)],
    ...receivedRows(summary),
    ['seed', String(summary.seed)],
  ];
  const lines = rows.map(([label, value]) => `${label.padEnd(13)} ${value}\n`);
  return [...lines, ...summary.phases.map((phase) => `${phase.name.padEnd(13)} ${phaseText(phase)}\n`)].join('');
}

function receivedRows({ received }: ReadingSummary): [string, string][] {
  if (received === undefined) return [];
  const { readings, lost, duplicated, reordered, latencyMs } = received;
  return [
    ['received', `${readings}, ${lost} lost, ${duplicated} duplicated, ${reordered} reordered`],
    ['to subscriber', percentilesText(latencyMs)],
  ];
}

function phaseText({ sent, acknowledged, dropped, received, latencyMs }: ReadingSummary): string {
  const arrived =
    received === undefined
      ? ''
      : `, ${received.readings} received, ${received.lost} lost, ${received.duplicated} duplicated, ${received.reordered} reordered`;
  const { p50, p99 } = (received ?? { latencyMs }).latencyMs;
  return `${sent} sent, ${acknowledged} acknowledged, ${dropped} dropped${arrived}; to ${received ? 'subscriber' : 'PUBACK'} p50 ${ms(p50)}  p99 ${ms(p99)}`;
}

function percentilesText({ p50, p95, p99, max }: Percentiles): string {
  return `p50 ${ms(p50)}  p95 ${ms(p95)}  p99 ${ms(p99)}  max ${ms(max)}`;
}

function ms(value: number): string {
  return `${value.toFixed(1)} ms`;
}

/** `ratePerS` is the recent rate. */
export function progressLine(summary: Summary, ratePerS: number, problem: string | undefined): string {
  const { devices, sent, acknowledged, outstanding, dropped, received, latencyMs, phases } = summary;
  const up = summary.connected + (summary.asleep ?? 0);
  const phase = phases.at(-1);
  const parts = [
    ...(phase === undefined ? [] : [phase.name]),
    `${up}/${devices} devices up`,
    `${sent} sent (${ratePerS.toFixed(0)}/s)`,
    `${acknowledged} acknowledged`,
    `${outstanding} outstanding`,
    `${dropped} dropped`,
    ...(received === undefined ? [] : [`${received.readings} received`]),
    `PUBACK p99 ${latencyMs.p99.toFixed(0)} ms`,
  ];
  const line = parts.join(', ');
  return up < devices && problem !== undefined ? `${line}; ${problem}` : line;
}
