import type { AlertRule, RecurringSilence } from './alert-rules.ts';

export const ALERT_SEVERITIES = ['critical', 'warning', 'info'] as const;
export const WEEKDAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'] as const;

/** Such as "06:00-06:30 every day". */
export function recurrenceText({ between, days }: RecurringSilence): string {
  return `${between} every ${days?.map((day) => day.charAt(0).toUpperCase() + day.slice(1)).join(', ') ?? 'day'}`;
}

/** The devices that a rule covers, such as "freezer-*, fridge in Barn except freezer-9". */
export function selectionText(
  rule: Pick<AlertRule, 'device' | 'devices' | 'exclude' | 'locations'>,
  nameOf = (device: string) => device,
): string {
  const { device, devices = [device], exclude = [], locations = [] } = rule;
  const places = locations.length > 0 ? ` in ${locations.join(' or ')}` : '';
  return `${devices.map(nameOf).join(', ')}${places}${exclude.length > 0 ? ` except ${exclude.map(nameOf).join(', ')}` : ''}`;
}

/** Who is notified and when, except for MQTT. */
export function audienceOf(rule: AlertRule, span: (ms: number) => string): string[] {
  const { destinations, contacts = [], escalations = [], repeatMs } = rule;
  return [
    ...destinations.map(({ label }) => label),
    ...contacts,
    ...escalations.map(({ afterMs, contact }) => `${contact} after ${span(afterMs)}`),
    ...(repeatMs === undefined ? [] : [`again every ${span(repeatMs)}`]),
  ];
}

/** How long an acknowledgement lasts on a new rule. */
export const ACK_FOR_MS = 4 * 3_600_000;
