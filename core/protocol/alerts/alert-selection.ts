import { type DeviceFacts, matchesWhere, parseTerm, type Selector } from '../devices/selector.ts';
import { locationKey } from '../locations.ts';
import { matchesPattern } from '../name-pattern.ts';

export const ALERT_SEVERITIES = ['critical', 'warning', 'info'] as const;
export const WEEKDAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'] as const;

/**
 * The severity of a rule that names none, by its kind of condition. A `site alert` rule relays only the alerts that have at least its own
 * severity, so as a warning it relays those of both defaults.
 */
export const defaultSeverity = (kind: string): 'critical' | 'warning' =>
  kind === 'battery low' || kind === 'site alert' ? 'warning' : 'critical';

/** The submission port (RFC 6409). */
export const MAIL_PORT = 587;
/** Port 465 starts with TLS (RFC 8314). */
export const mailSecurityOf = (port: number): 'tls' | 'starttls' => (port === 465 ? 'tls' : 'starttls');

interface Recurrence {
  between: string;
  days?: readonly string[] | undefined;
}

/** Such as "06:00-06:30 every day". */
export function recurrenceText({ between, days }: Recurrence): string {
  return `${between} every ${days?.map((day) => day.charAt(0).toUpperCase() + day.slice(1)).join(', ') ?? 'day'}`;
}

/** The devices that a silence covers: those that match the pattern `device`, and the location and terms if it has any. */
export interface SilenceTarget {
  device: string;
  location?: string | undefined;
  where?: string[] | undefined;
}

export function silenceTarget(device = '*', location?: string, where: readonly string[] = []): SilenceTarget {
  return { device, ...(location !== undefined && { location }), ...(where.length > 0 && { where: [...where] }) };
}

/** Equal for targets that differ only in case, spacing or the order of their terms. */
export function targetKey({ device, location, where = [] }: SilenceTarget): string {
  const terms = new Set(where.map((text) => JSON.stringify(parseTerm(text))).sort());
  return JSON.stringify([device, location && locationKey(location), ...terms]);
}

export const isAmong = (targets: readonly SilenceTarget[], target: SilenceTarget): boolean =>
  targets.map(targetKey).includes(targetKey(target));

export const isForAll = ({ device, location, where }: SilenceTarget): boolean => device === '*' && !location && !where;

/** Any location is in an undefined `wanted`. */
export const isIn = (wanted: string | undefined, location = ''): boolean =>
  wanted === undefined || locationKey(wanted) === locationKey(location);

/** Without `facts`, a target with a location or terms covers nothing. */
export function isTargeted(target: SilenceTarget, device: string, facts: DeviceFacts | undefined): boolean {
  if (!matchesPattern(target.device, device) || !isIn(target.location, facts?.location)) return false;
  return target.where === undefined || (facts !== undefined && matchesWhere(target.where, device, facts));
}

const whereText = (where: readonly string[] = []): string => (where.length > 0 ? ` where ${where.join(', ')}` : '');

/** Such as " for fridge-* in Store 07". Empty for all devices. */
export function targetText(target: SilenceTarget, nameOf = (device: string) => device): string {
  const { device: pattern, location } = target;
  return `${pattern === '*' ? '' : ` for ${nameOf(pattern)}`}${location === undefined ? '' : ` in ${location}`}${whereText(target.where)}`;
}

/** The devices that a rule covers, such as "freezer-*, fridge in Barn except freezer-9". */
export function selectionText(
  { devices, exclude, locations, where }: Selector,
  nameOf = (device: string) => device,
): string {
  const places = locations.length > 0 ? ` in ${locations.join(' or ')}` : '';
  return `${devices.map(nameOf).join(', ')}${places}${whereText(where)}${exclude.length > 0 ? ` except ${exclude.map(nameOf).join(', ')}` : ''}`;
}

/** The recipients of a rule with `notifiesScopes`. */
export const SCOPES_TEXT = 'the people responsible for the device';

export interface Audience {
  contacts?: string[] | undefined;
  escalations?: { afterMs: number; contact: string }[] | undefined;
  notifiesScopes?: boolean | undefined;
}

/** The fields of a rule that say who is notified, and how often. */
interface Notifying extends Audience {
  destinations: readonly { label: string }[];
  siteContact?: string | undefined;
  severity?: (typeof ALERT_SEVERITIES)[number] | undefined;
  repeatMs?: number | undefined;
}

/** Describes a rule's destinations, contacts, escalations and reminders, one phrase each. Omits MQTT, on which every rule publishes. */
export function audienceOf(rule: Notifying, span: (ms: number) => string): string[] {
  const [{ destinations, contacts = [], escalations = [] }, repeatMs] = [rule, repeatMsOf(rule)];
  const recipients = [
    ...destinations.map(({ label }) => label),
    ...(rule.siteContact ? [`${rule.siteContact} (the site's contact)`] : contacts),
    ...(rule.notifiesScopes ? [SCOPES_TEXT] : []),
    ...escalations.map(({ afterMs, contact }) => `${contact} after ${span(afterMs)}`),
  ];
  const isHeard = rule.repeatMs !== undefined || recipients.some((each) => each !== NOBODY);
  return repeatMs && isHeard ? [...recipients, `again every ${span(repeatMs)}`] : recipients;
}

/** How long an acknowledgement lasts on a new rule. */
export const ACK_FOR_MS = 4 * 3_600_000;

/** How long a silence lasts that has neither an end nor times of day. */
export const SILENCE_FOR_MS = 3_600_000;
export const HEARTBEAT_MS = { interval: 60_000, idle: 900_000 };

/** The default duration of a `silent` rule, given the known silence limits of the devices that it names without a pattern. */
export const silentForMs = (limitsMs: number[]): number => Math.ceil(Math.max(300_000, ...limitsMs) / 1_000) * 1_000;

/** Alertmanager's `repeat_interval`. */
const REPEAT_MS = 4 * 3_600_000;

/** The time between the reminders of an unacknowledged alarm, or 0 if there are none. Only a critical rule has them by default. */
export function repeatMsOf({ repeatMs, severity }: Pick<Notifying, 'repeatMs' | 'severity'>): number {
  return repeatMs ?? (severity === 'critical' ? REPEAT_MS : 0);
}

/** In place of a contact's name, for a rule or a site that is meant to notify no one. */
export const NOBODY = 'nobody';

/** Whether a rule leaves its alarms to the site's contact. */
export function hasNoRecipient(rule: Audience & Pick<Notifying, 'destinations'>): boolean {
  return rule.destinations.length + contactsOf(rule).length === 0 && !rule.notifiesScopes;
}

/** A rule's direct contacts, plus the escalation contacts whose delay is at most `escalatedMs` (by default, all of them). */
export function contactsOf(
  { contacts = [], escalations = [] }: Audience,
  escalatedMs = Number.POSITIVE_INFINITY,
): string[] {
  const reached = escalations.flatMap(({ afterMs, contact }) => (afterMs <= escalatedMs ? contact : []));
  return [...new Set([...contacts, ...reached])];
}
