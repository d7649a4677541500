import { duration } from '../../../../core/base/command/output.ts';
import type { ActiveAlert, GatewayStatus } from '../../../../core/protocol/index.ts';
import type { Subject } from '../../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import { type DeviceRow, deviceClockOf } from '../../../series/index.ts';
import { keyOf } from '../core/index.ts';
import type { AlertState } from '../state/mirror.ts';
import { deviceLabel, type Naming } from '../views/plain-words.ts';
import { activeAlerts, activeText } from '../views/views.ts';

type Findings = NonNullable<GatewayStatus['problems']>;

const LISTED_MAX = 20;
const CLOCK = { offsetMsMax: 300_000, recentMs: 600_000 };

/**
 * Lists the firing "no data" alerts as site problems: one for each sensor, or for each group that fired together. With only one per rule, a
 * sensor that died months ago would keep the problem open, and the next failure would not be notified as new.
 */
export function noDataFindings(mirror: AlertState, names: Naming, nowMs: number, isSilenced = false): Findings {
  const missing = activeAlerts(mirror, nowMs).filter(
    (each) => each.isMissing && each.state === 'firing' && each.isSilenced === isSilenced,
  );
  const subjectOf = (alert: ActiveAlert): Subject => {
    const { rule, device, metric = '', firedAtMs } = alert;
    const isAlone = mirror.alertsOf(mirror.rules.get(rule)!).get(keyOf(alert))?.group === undefined;
    return isAlone ? { rule, device, metric } : { rule, firedAtMs: String(firedAtMs) };
  };
  const firings = [...Map.groupBy(missing.reverse(), ({ rule }) => rule).values()]
    .slice(0, LISTED_MAX)
    .flatMap((alerts) =>
      [...Map.groupBy(alerts, (each) => JSON.stringify(subjectOf(each))).values()].slice(0, LISTED_MAX),
    );
  return firings.map((alerts) => {
    const { rule, ruleLabel: label = rule, device, isFlapping } = alerts[0]!;
    const cause = mirror.alertsOf(mirror.rules.get(rule)!).get(keyOf(alerts[0]!))?.noData?.cause;
    const values = {
      label,
      state: isFlapping ? 'flapping' : cause === 'unset' || cause === 'unread' ? cause : 'silent',
      ...(device !== 'site' && { from: deviceLabel(device, names), others: alerts.length - 1 }),
      alert: activeText(alerts[0]!, mirror, names, 'metric', nowMs),
    };
    return { ...findingOf('ALERT_NO_DATA', subjectOf(alerts[0]!), values), rule };
  });
}

export function clockFindings(
  devices: Iterable<{ row: DeviceRow; lastSeenMs: number | undefined }>,
  names: Naming,
  nowMs: number,
): Findings {
  const findings: Findings = [];
  for (const { row, lastSeenMs = 0 } of devices) {
    const clock = deviceClockOf(row);
    if (clock === undefined || clock.offsetMs <= CLOCK.offsetMsMax) continue;
    if (Math.abs(nowMs - lastSeenMs) > Math.max(CLOCK.recentMs, 10 * clock.spanMs)) continue;
    const values = { label: deviceLabel(row.device, names), offset: duration(clock.offsetMs) };
    if (findings.push(findingOf('DEVICE_CLOCK_WRONG', { device: row.device }, values)) >= LISTED_MAX) break;
  }
  return findings;
}
