import { locationKey } from '../locations.ts';
import type { AlertRule, RecurringSilence } from './alert-rules.ts';

export const ALERT_SEVERITIES = ['critical', 'warning', 'info'] as const;
export const WEEKDAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'] as const;

/** Such as "06:00-06:30 every day". */
export function recurrenceText({ between, days }: RecurringSilence): string {
  return `${between} every ${days?.map((day) => day.charAt(0).toUpperCase() + day.slice(1)).join(', ') ?? 'day'}`;
}

export interface Selector {
  /** Name patterns, of which one must match. */
  devices: string[];
  exclude: string[];
  /** If this list is not empty, the device must also be in one of these locations. Case is ignored. */
  locations: string[];
}

/** An exact name in `devices` overrides an exclusion that has a wildcard. */
export function selects({ devices, exclude, locations }: Selector, name: string, location?: string): boolean {
  if (!devices.some((pattern) => matches(pattern, name))) return false;
  if (devices.includes(name) ? exclude.includes(name) : exclude.some((pattern) => matches(pattern, name))) return false;
  return locations.length === 0 || locations.some((each) => locationKey(each) === locationKey(location ?? ''));
}

/** `*` matches any characters. Linear, unlike a regular expression with many wildcards. */
export function matches(pattern: string, name: string): boolean {
  if (pattern === '*') return true;
  if (!pattern.includes('*')) return pattern === name;
  const [head = '', ...parts] = pattern.split('*');
  const tail = parts.pop() ?? '';
  if (!name.startsWith(head)) return false;
  let at = head.length;
  for (const part of parts) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return name.length - at >= tail.length && name.endsWith(tail);
}

/**
 * The devices that a silence covers. With a location, `device` is such as `fridge-*,@store%2007`. No name has a comma, so code that knows
 * nothing of `location` silences nothing with it rather than too much. Equal targets have the same `device`.
 */
export interface SilenceTarget {
  device: string;
  location?: string | undefined;
}

export function silenceTarget(pattern = '*', location?: string): SilenceTarget {
  if (location === undefined) return { device: pattern };
  return { device: `${pattern},@${encodeURIComponent(locationKey(location))}`, location };
}

export const patternOf = ({ device, location }: SilenceTarget): string =>
  location === undefined ? device : device.replace(/,.*/, '');

/** Any location is in an undefined `wanted`. */
export const isIn = (wanted: string | undefined, location = ''): boolean =>
  wanted === undefined || locationKey(wanted) === locationKey(location);

export function isTargeted(target: SilenceTarget, device: string, location: string | undefined): boolean {
  return matches(patternOf(target), device) && isIn(target.location, location);
}

/** Such as " for fridge-* in Store 07". Empty for all devices. */
export function targetText(target: SilenceTarget, nameOf = (device: string) => device): string {
  const [pattern, { location }] = [patternOf(target), target];
  return `${pattern === '*' ? '' : ` for ${nameOf(pattern)}`}${location === undefined ? '' : ` in ${location}`}`;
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

/** The recipients of a rule with `notifiesScopes`. */
export const SCOPES_TEXT = 'the people responsible for the device';

/** Describes a rule's destinations, contacts, escalations and reminders, one phrase each. Omits MQTT, on which every rule publishes. */
export function audienceOf(rule: AlertRule, span: (ms: number) => string): string[] {
  const { destinations, contacts = [], escalations = [], repeatMs } = rule;
  return [
    ...destinations.map(({ label }) => label),
    ...contacts,
    ...(rule.notifiesScopes ? [SCOPES_TEXT] : []),
    ...escalations.map(({ afterMs, contact }) => `${contact} after ${span(afterMs)}`),
    ...(repeatMs === undefined ? [] : [`again every ${span(repeatMs)}`]),
  ];
}

/** How long an acknowledgement lasts on a new rule. */
export const ACK_FOR_MS = 4 * 3_600_000;

export type Audience = Pick<AlertRule, 'contacts' | 'escalations' | 'notifiesScopes'>;

/** A rule's direct contacts, plus the escalation contacts whose delay is at most `escalatedMs` (by default, all of them). */
export function contactsOf(
  { contacts = [], escalations = [] }: Audience,
  escalatedMs = Number.POSITIVE_INFINITY,
): string[] {
  const reached = escalations.flatMap(({ afterMs, contact }) => (afterMs <= escalatedMs ? contact : []));
  return [...new Set([...contacts, ...reached])];
}
