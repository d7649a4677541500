import { duration, oneLine } from '../../../../core/command/output.ts';
import type { GatewayStatus } from '../../../../core/protocol/index.ts';
import { type DeviceRow, deviceClockOf } from '../../../series/index.ts';
import type { Mirror } from '../state/mirror.ts';
import { deviceLabel, type Naming } from '../views/plain-words.ts';
import { activeAlerts, activeText } from '../views/views.ts';
import type { Targets } from './targets.ts';

type Findings = NonNullable<GatewayStatus['problems']>;

const LISTED_MAX = 20;
/** A notification is reported as undelivered once it has been queued this long, which allows for ordinary retries. */
const UNDELIVERED_MS = 60_000;
const CLOCK = { offsetMsMax: 300_000, recentMs: 600_000 };

/**
 * Lists the firing "no data" alerts as site problems, one per rule and firing time. With only one per rule, a sensor that died months ago
 * would keep the problem open, and the next failure would not be notified as new.
 */
export function noDataFindings(mirror: Mirror, names: Naming, nowMs: number, isSilenced = false): Findings {
  const missing = activeAlerts(mirror, nowMs).filter(
    (each) => each.isMissing && each.state === 'firing' && each.isSilenced === isSilenced,
  );
  const firings = [...Map.groupBy(missing.reverse(), ({ rule }) => rule).values()]
    .slice(0, LISTED_MAX)
    .flatMap((alerts) => [...Map.groupBy(alerts, ({ firedAtMs }) => firedAtMs).values()].slice(0, LISTED_MAX));
  return firings.map((alerts) => {
    const { rule, ruleLabel = rule, device } = alerts[0]!;
    const more = alerts.length > 1 ? ` and ${alerts.length - 1} more` : '';
    const from = device === 'site' ? '' : ` from ${deviceLabel(device, names)}${more}`;
    const text = activeText(alerts[0]!, mirror, names, 'metric', nowMs);
    return {
      code: 'ALERT_NO_DATA',
      rule,
      reason: `The alert rule ${ruleLabel} ${alerts[0]?.isFlapping ? 'has gaps in the data' : 'has no data'}${from}. ${text}.`,
    };
  });
}

/** One finding for each destination that has notifications waiting. */
export function undeliveredFindings(
  { queue, head }: Mirror,
  targets: Pick<Targets, 'labelOf'>,
  nowMs: number,
): Findings {
  const labels = new Set<string>();
  for (const event of queue.values()) {
    for (const target of Math.abs(nowMs - event.queuedMs) < UNDELIVERED_MS ? [] : event.targets)
      if (/^(?:to|contact)\//.test(target)) labels.add(targets.labelOf(target, event.notification.rule));
  }
  return [...labels].slice(0, LISTED_MAX).map((label) => {
    const cause = head.lastError?.destination === label ? `: ${head.lastError.reason}` : '';
    return { code: 'ALERT_UNDELIVERED', reason: oneLine(`Notifications do not reach ${label}${cause}.`, 300) };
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
    const reason = `The clock of ${deviceLabel(row.device, names)} is ${duration(clock.offsetMs)} slow, so its readings are stored at the wrong time.`;
    if (findings.push({ code: 'DEVICE_CLOCK_WRONG', reason }) >= LISTED_MAX) break;
  }
  return findings;
}
