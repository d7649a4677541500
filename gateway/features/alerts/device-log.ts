import type { TimeRange } from '../../../core/history/index.ts';
import { ALERT_HISTORY_MAX } from '../../../core/protocol/index.ts';
import type { LogEntry } from '../../../core/report/index.ts';
import { isAboutSites } from './core/index.ts';
import type { Mirror } from './mirror.ts';
import type { EventRecord } from './records.ts';

/** Older events may have been trimmed. One that awaits delivery outlives newer ones, so the last gap counts. */
export function completeSinceMs({ events, head }: Pick<Mirror, 'events' | 'head'>): number {
  const kept = [...events.values()].sort((a, b) => a.sequence - b.sequence);
  const first = kept.findLast(({ sequence }, at) => {
    const expected = (kept[at - 1]?.sequence ?? 0) + 1;
    // A newer gap is a reminder, which is deleted on delivery.
    return sequence !== expected && expected <= head.sequence - ALERT_HISTORY_MAX;
  });
  return first?.queuedMs ?? 0;
}

/** The events of a device's alerts that were active in a range. `events` are those that the user sees. */
export function deviceLog(mirror: Pick<Mirror, 'rules'>, events: EventRecord[], query: TimeRange & { device: string }) {
  const entries = events.flatMap(({ notification, isReminder, isSilenced }): LogEntry[] => {
    const { rule, devices, count, state, ack, atMs } = notification;
    if (isAboutSites(notification.when)) return [];
    const isNamed = devices.includes(query.device);
    // A large group names only its first devices, in order.
    if (!isNamed && !(count > devices.length && query.device > (devices.at(-1) ?? query.device))) return [];
    if ((isReminder && !ack) || atMs < query.fromMs || notification.sinceMs >= query.toMs) return [];
    const event = ack ? 'acknowledged' : state !== 'firing' ? 'ended' : isSilenced ? 'began while silenced' : 'began';
    const doubt = isNamed ? '' : ` for ${count} devices, which may include this one`;
    const text = `“${mirror.rules.get(rule)?.label ?? rule}” ${notification.isMissing ? '(no data) ' : ''}${event}${doubt}${ack?.comment ? `: ${ack.comment}` : ''}`;
    return [{ atMs, text, by: ack?.by }];
  });
  return entries.sort((a, b) => a.atMs - b.atMs);
}
