import { spend } from '../../../protocol/index.ts';
import type { RoutedMessage } from '../../decoder.ts';
import type { Field, Report } from '../../fields.ts';

/*
 * A binary sensor with `off_delay` reports only "on", and is off that long after its last report. Its timer is replicated decoder state, so
 * it survives a restart or a failover. When a timer expires, the gateway publishes an empty message on the account's `offDelayTopic`, which
 * decodes to an "off" reading. The "off" is thus journaled, counted and ordered like the sensor's real messages.
 */

export interface OffTimer {
  topic: string;
  device: string;
  field: string;
  onMs: number;
  offMs: number;
  /** The receive time of the message that ended the timer, so that a replay of that message gives the same "off" reading. */
  endedMs?: number;
}

type Timed = Pick<RoutedMessage, 'declared' | 'receivedMs'>;

/** The key under which an MQTT account's list of `OffTimer`s is stored in the replicated decoder state (`declared`). */
export const OFF_TIMERS = 'offTimers';
/** If a timer fires more than this late, as after an outage, its "off" is stored twice: at the due time and at the current time. */
const LATE_MS = 5_000;

/**
 * Whether a running timer is due. One that started in the future counts as due too: the clock was set back, and the sensor would otherwise
 * stay on until the clock caught up.
 */
export function isExpired({ onMs, offMs, endedMs }: OffTimer, nowMs: number): boolean {
  return endedMs === undefined && (nowMs >= offMs || nowMs < onMs - LATE_MS);
}

/**
 * Restarts a sensor's auto-off timer, or cancels it if `delayMs` is undefined. If the previous timer was overdue but had not fired yet,
 * returns the "off" reading that it should have produced.
 */
export function setOffTimer(
  { topic, declared, receivedMs }: RoutedMessage,
  { device, field }: Pick<OffTimer, 'device' | 'field'>,
  delayMs: number | undefined,
): Report[] {
  const timers = declared.latest<OffTimer[]>(OFF_TIMERS) ?? [];
  const last = timers.find((each) => each.device === device && each.field === field && each.endedMs === undefined);
  // Ignores a cancellation that is older than the timer: an earlier "off" can arrive after the "on" if it came through another broker.
  if (delayMs === undefined && (last === undefined || receivedMs < last.onMs)) return [];
  spend(20 * timers.length, 'off_delay timers');
  const kept = timers.filter((each) => each !== last);
  if (delayMs !== undefined) kept.push({ topic, device, field, onMs: receivedMs, offMs: receivedMs + delayMs });
  declared.put(OFF_TIMERS, kept);
  return last !== undefined && last.offMs < receivedMs ? [offReport(last, last.offMs)] : [];
}

/** Ends the expired timers, and returns their readings with each sensor's topic. */
export function endOffTimers({ declared, receivedMs }: Timed): [topic: string, Report][] {
  const before = declared.latest<OffTimer[]>(OFF_TIMERS) ?? [];
  const timers = before.map((each) => (isExpired(each, receivedMs) ? { ...each, endedMs: receivedMs } : each));
  const ended = timers.filter(({ endedMs }) => endedMs === receivedMs);
  if (ended.length > 0)
    declared.put(
      OFF_TIMERS,
      timers.filter(({ endedMs = receivedMs }) => endedMs === receivedMs),
    );
  return ended.flatMap((timer) => {
    const times = receivedMs - timer.offMs > LATE_MS ? [timer.offMs, undefined] : [undefined];
    return times.map((time): [string, Report] => [timer.topic, offReport(timer, time)]);
  });
}

function offReport({ device, field }: OffTimer, time: number | undefined): Report {
  const fields: Field[] = [{ source: field, id: field, value: false }];
  return { device, time, timing: time === undefined ? 'unheard' : 'history', fields };
}
