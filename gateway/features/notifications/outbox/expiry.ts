import type { AlertNotification } from '../../../../core/protocol/index.ts';
import type { EventRecord, Target } from '../records.ts';
import type { Source } from '../source.ts';
import type { OutboxMirror } from './mirror.ts';

type Sources = { mirror: OutboxMirror; source: Pick<Source, 'isFiring'> };

export const RETRY_FOR_MS = { superseded: 86_400_000, ended: 7 * 86_400_000 };

/** A key shared by the notifications about one alert. A notice about the whole site has no device, so its start time identifies it. */
const topicOf = ({ rule, when, devices, metric, isMissing, isPast, sinceMs }: AlertNotification): string =>
  JSON.stringify([rule, when, devices, metric, isMissing, (isPast || devices.length === 0) && sinceMs]);

function laterThan({ sequence, notification }: EventRecord, events: OutboxMirror['events']): EventRecord[] {
  const topic = topicOf(notification);
  return [...events.values()].filter(
    (each) =>
      each.sequence > sequence &&
      each.notification.device === notification.device &&
      topicOf(each.notification) === topic,
  );
}

/** Whether an event reports something that is still going on. */
export function isStillFiring(event: EventRecord, { mirror, source }: Sources): boolean {
  const { notification: sent } = event;
  if (sent.state !== 'firing') return false;
  if (sent.devices.length > 0) return source.isFiring(sent);
  return !laterThan(event, mirror.events).some(({ notification }) => notification.state === 'resolved');
}

/**
 * Whether to stop retrying an event's delivery to a target. Old events expire if a later firing of the same alert is queued, so that after
 * a long outage a destination gets only each alert's last firing and recovery.
 */
export function isExpired(event: EventRecord, target: Target, sources: Sources, nowMs: number): boolean {
  const ageMs = nowMs - event.queuedMs;
  if (ageMs <= RETRY_FOR_MS.superseded) return false;
  if (target.startsWith('store/')) return true;
  const isSuperseded = laterThan(event, sources.mirror.queue).some(
    ({ targets, notification }) => targets.includes(target) && notification.state === 'firing',
  );
  return isSuperseded || (ageMs > RETRY_FOR_MS.ended && !isStillFiring(event, sources));
}
