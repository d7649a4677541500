import type { AlertNotification } from '../../../../core/protocol/index.ts';
import type { Mirror } from '../state/mirror.ts';
import type { EventRecord, Target } from '../state/records.ts';
import { stillFiring } from '../views/current.ts';

export const RETRY_FOR_MS = { superseded: 86_400_000, ended: 7 * 86_400_000 };

/** A key shared by the notifications about one alert. A notice about the whole site has no device, so its start time identifies it. */
const topicOf = ({ rule, when, devices, metric, isMissing, isPast, sinceMs }: AlertNotification): string =>
  JSON.stringify([rule, when, devices, metric, isMissing, (isPast || devices.length === 0) && sinceMs]);

function laterThan({ sequence, notification }: EventRecord, events: Mirror['events']): EventRecord[] {
  const topic = topicOf(notification);
  return [...events.values()].filter(
    (each) =>
      each.sequence > sequence &&
      each.notification.device === notification.device &&
      topicOf(each.notification) === topic,
  );
}

/** Whether an event reports something that is still going on. */
export function isStillFiring(event: EventRecord, mirror: Mirror): boolean {
  const { notification: sent } = event;
  if (sent.state !== 'firing') return false;
  const rule = mirror.rules.get(sent.rule);
  if (rule !== undefined && stillFiring(sent, rule, mirror).length > 0) return true;
  // Falls back to matching by start time, since renaming a device changes its alert's key.
  if (sent.devices.length > 0)
    return [...((rule && mirror.alertsOf(rule).values()) ?? [])].some(
      ({ phase, sinceMs }) => phase === 'firing' && Math.floor(sinceMs) === sent.sinceMs,
    );
  return !laterThan(event, mirror.events).some(({ notification }) => notification.state === 'resolved');
}

/**
 * Whether to stop retrying an event's delivery to a target. Old events expire if a later firing of the same alert is queued, so that after
 * a long outage a destination gets only each alert's last firing and recovery.
 */
export function isExpired(event: EventRecord, target: Target, mirror: Mirror, nowMs: number): boolean {
  const ageMs = nowMs - event.queuedMs;
  if (ageMs <= RETRY_FOR_MS.superseded) return false;
  if (target.startsWith('store/')) return true;
  const isSuperseded = laterThan(event, mirror.queue).some(
    ({ targets, notification }) => targets.includes(target) && notification.state === 'firing',
  );
  return isSuperseded || (ageMs > RETRY_FOR_MS.ended && !isStillFiring(event, mirror));
}
