import type { TimeRange } from '../../../../core/history/index.ts';
import type { LogEntry } from '../../../../core/history/report/index.ts';
import type { Past, Recorded } from '../../../../core/hub/records.ts';
import { ALERT_HISTORY_MAX } from '../../../../core/protocol/index.ts';
import type { DeviceNames } from '../../../edits/index.ts';
import type { EventRecord } from '../../notifications/index.ts';
import { isAboutSites } from '../core/index.ts';
import type { Mirror } from './mirror.ts';
import { presentName } from './moves.ts';

/**
 * The time since which the event history is complete. Old events are trimmed, but an undelivered event outlives newer ones, so the history
 * is complete only after the last gap in the sequence numbers.
 */
export function completeSinceMs({ events, head }: Pick<Mirror, 'events' | 'head'>): number {
  const kept = [...events.values()].sort((a, b) => a.sequence - b.sequence);
  const first = kept.findLast(({ sequence }, at) => {
    const expected = (kept[at - 1]?.sequence ?? 0) + 1;
    // Ignores a gap among the recent events: it was left by a reminder, which is deleted on delivery.
    return sequence !== expected && expected <= head.sequence - ALERT_HISTORY_MAX;
  });
  return first?.queuedMs ?? 0;
}

/**
 * An event in the alert history. `copiedMs` is set if the event was rebuilt from the time-series store's `alert` measurement. Its device
 * name is then the one in use at `copiedMs`, rather than at the time of the event.
 */
export type Archived = Recorded<'event'> & { copiedMs?: number };

export const isRecorded = ({ isReminder, notification: { devices, when, ack } }: EventRecord): boolean =>
  devices.length > 0 && !isAboutSites(when) && (ack !== undefined || !isReminder);

/** The last version of a rule that began by `atMs`, or else its first version. */
export const versionAt = <T extends Recorded<'rule'>>(rules: T[], name: string, atMs: number): T | undefined =>
  rules.findLast((each) => each.name === name && each.fromMs <= atMs) ?? rules.find((each) => each.name === name);

/**
 * The events in a time range that may concern `query.device`. In each result, `devices` has only that device's current name, or is empty if
 * the event's device list was truncated and may have included the device.
 */
export function eventsOf(events: Archived[], names: DeviceNames, query: TimeRange & { device: string }): Archived[] {
  return events.flatMap(({ notification: sent, ...event }) => {
    if (sent.atMs < query.fromMs || sent.atMs >= query.toMs) return [];
    const devices = sent.devices
      .map((name) => presentName(names, name, event.copiedMs ?? sent.atMs))
      .filter((name) => name === query.device);
    // A large group's notification lists only its first devices by name, so it may cover a device that sorts after the last one listed.
    const mayInclude =
      sent.count > sent.devices.length &&
      (names.moveOnto(query.device, sent.atMs)?.from ?? query.device) > (sent.devices.at(-1) ?? '');
    return devices.length > 0 || mayInclude ? { ...event, notification: { ...sent, devices } } : [];
  });
}

/** Turns the result of `eventsOf`, in which an event may occur twice, into log entries for people. */
export function deviceLog(rules: Past['rules'], events: Archived[]): LogEntry[] {
  const alike = Map.groupBy(events, ({ notification: sent }) => `${sent.rule} ${sent.state} ${sent.atMs} ${!sent.ack}`);
  const distinct = [...alike.values()].flatMap((all) => {
    const whole = new Map(all.filter(({ copiedMs }) => !copiedMs).map((event) => [event.sequence, event]));
    return whole.size > 0 ? [...whole.values()] : all.slice(0, 1);
  });
  const entries = distinct
    .sort((a, b) => a.sequence - b.sequence)
    .map(({ notification, isSilenced, copiedMs }) => {
      const { rule, devices, count, state, ack, atMs } = notification;
      const began = `${notification.isEvent ? 'occurred' : 'began'}${isSilenced ? ' while silenced' : ''}`;
      const event = ack ? 'acknowledged' : state !== 'firing' ? 'ended' : began;
      const doubt =
        devices.length > 0 ? '' : ` for ${copiedMs ? 'several' : count} devices, which may include this one`;
      const text = `“${versionAt(rules, rule, atMs)?.label ?? rule}” ${notification.isMissing ? '(no data) ' : ''}${event}${doubt}${ack?.comment ? `: ${ack.comment}` : ''}`;
      return { atMs, text: copiedMs ? `${text} (cause not kept)` : text, by: ack?.by };
    });
  return entries.sort((a, b) => a.atMs - b.atMs);
}
