import type { TimeRange } from '../../core/history/index.ts';
import type { LogEntry } from '../../core/report/index.ts';
import { isAboutSites } from './core/index.ts';
import type { Mirror } from './mirror.ts';
import type { EventRecord } from './records.ts';

/**
 * The events of a device's alerts that were active in a range. `events` are those that the user sees. Older events than `sinceMs`
 * have been trimmed.
 */
export function deviceLog(
  mirror: Pick<Mirror, 'events' | 'rules'>,
  events: EventRecord[],
  query: TimeRange & { device: string },
) {
  const kept = [...mirror.events.values()].sort((a, b) => a.sequence - b.sequence);
  // An event that awaits delivery outlives newer ones, so only the last unbroken run is complete.
  const sinceMs = kept.findLast(({ sequence }, at) => sequence !== (kept[at - 1]?.sequence ?? 0) + 1)?.queuedMs ?? 0;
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
  return { entries: entries.sort((a, b) => a.atMs - b.atMs), sinceMs };
}
