import type { AlertAck } from '../../../../core/protocol/alerts/alert-rules.ts';
import type { Alert, Alerts } from './machine.ts';
import { type Transition, transition } from './transitions.ts';

/**
 * How many of a rule's alerts store their acknowledgement in full. The rest store only its time and expiry, so that a rule with 10,000
 * alerts stays within the KV store's value size limit. The alert history still has the details, such as who acknowledged.
 */
const DETAILED_MAX = 200;
const EVENTS_MAX = 20;

/** Acknowledges the chosen firing alerts that are unacknowledged. If there are none, replaces the acknowledgements of the chosen alerts. */
export function acknowledge(
  before: Alerts,
  isChosen: (key: string, alert: Alert) => boolean,
  ack: AlertAck,
): { alerts: Alerts; transitions: Transition[] } {
  const firing = [...before].filter(([key, alert]) => alert.phase === 'firing' && isChosen(key, alert));
  const open = firing.filter(([, alert]) => alert.ack === undefined);
  const members = open.length > 0 ? open : firing;
  const alerts = new Map(before);
  let room = DETAILED_MAX - [...before.values()].filter((alert) => alert.ack?.by !== undefined).length;
  for (const [key, alert] of members)
    alerts.set(key, { ...alert, ack: room-- > 0 ? ack : { atMs: ack.atMs, untilMs: ack.untilMs } });
  const isGroup = members.length > EVENTS_MAX;
  const parts = isGroup ? [members] : members.map((one) => [one]);
  const transitions = parts.map((part) => ({
    ...transition('firing', ack.atMs, part),
    isGroup,
    isReminder: true,
    ack,
  }));
  return { alerts, transitions };
}
