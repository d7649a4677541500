import type { Clock } from '../../../../core/base/time/index.ts';
import { ALERT_SEVERITIES } from '../../../../core/protocol/alerts/alert-selection.ts';
import type { UnitSystem } from '../../../../core/protocol/units/index.ts';
import { eventId, type Part, type Worded } from '../../notifications/index.ts';
import { bridgeOf, type Facts, isAboutSites, keyOf, type Notification, withFacts } from '../core/index.ts';
import { deviceLabel, plainWords } from '../views/plain-words.ts';
import { activeAlerts, activeText } from '../views/views.ts';
import { type ListOptions, listOf, type Reader } from './device-list.ts';

/* Writes the messages that people read. Each is computed from its recipient's devices alone. */

/** The devices that a notification's `devices` lists. */
export const LISTED_MAX = 20;
/** Up to this many changes keep their own sentences, with their values. */
const SENTENCES_MAX = 5;
const EVENT_LINES_MAX = 10;
/** A notification queued for longer than this also states the event's time, since a phone shows only when a message arrived. */
const DELAYED_MS = 300_000;

export interface MessageOptions extends ListOptions {
  publicUrl: () => string | undefined;
  /** The unit system for values in notifications. It is the site-wide setting rather than a user's preference. */
  units?: () => UnitSystem | undefined;
  timeZone: () => string | undefined;
  clock: Clock;
}

export function messageFor(all: [Part, ...Part[]], reader: Reader, options: MessageOptions): Worded {
  const { mirror, directory, clock, timeZone } = options;
  const isSingle = ({ notification: { device, devices } }: Part): boolean => devices.includes(device);
  // Of several changes of one alert, the last says all.
  const alertOf = (part: Part) =>
    isSingle(part) && !part.notification.isEvent ? `${part.notification.rule} ${keyOf(part.notification)}` : part;
  const parts = [...new Map(all.map((part) => [alertOf(part), part])).values()] as typeof all;
  const [{ notification: first, event, kind }] = parts;
  const isPlain = parts.length === 1 && (kind === undefined || isSingle(parts[0]));
  const rules = [...new Set(parts.map(({ notification }) => notification.rule))];
  // An alarm that was set aside may follow the recoveries of some of its devices.
  const current = ({ event, notification: { rule, state }, devices }: Part): string[] => {
    const alerts = event.refused && state === 'firing' ? [...reader.alerts(rule).values()].flat() : [];
    const open = new Set(alerts.map(({ device }) => device));
    return devices.some((device) => open.has(device)) ? devices.filter((device) => open.has(device)) : devices;
  };
  const devices = [...new Set(parts.flatMap(current))].sort();
  const sent = isPlain ? first : merged(parts, rules, devices, reader, options);
  const [units, nowMs] = [options.units?.() ?? 'metric', clock.wallMs()];
  try {
    const format = { dateStyle: 'medium', timeStyle: 'long', timeZone: timeZone() } as const;
    const time = (ms: number): string => new Date(ms).toLocaleString('en-GB', format);
    const hasSentences = rules.length === 1 && parts.length <= SENTENCES_MAX && parts.every(isSingle);
    const list =
      isPlain || hasSentences || sent.isEvent || sent.facts.kind === 'visible part'
        ? undefined
        : listOf(sent, rules, devices, reader, options);
    const facts = !isPlain && options.isSplit() ? { ...sent.facts, remaining: 0 } : sent.facts;
    const { text, when } = plainWords({ ...sent, facts }, directory, units, list?.inline);
    const sentences = () => parts.map((part) => plainWords(part.notification, directory, units).text);
    const lines = sent.isEvent ? counted(sentences()) : hasSentences ? sentences() : [text];
    if (hasSentences && !isPlain && facts.remaining)
      lines.push(`${facts.remaining} more still ${sent.isMissing ? 'without data' : 'firing'}.`);
    const mayBePartial = sent.state === 'resolved' && !sent.isPast && (sent.isMissing || sent.metric !== undefined);
    const reported = new Set(devices);
    const open = (mayBePartial ? activeAlerts(mirror, nowMs) : []).find(
      (each) =>
        (each.rule === sent.rule || rules.length > 1) &&
        each.state === 'firing' &&
        !each.isMissing &&
        reported.has(each.device) &&
        reader.sees(each.rule, each.device) &&
        (sent.isMissing || each.metric !== sent.metric),
    );
    // Staff get no details of the other alert, since it may be about a metric that they may not see.
    if (open && reader.isStaff) lines.push('The alert is still firing.');
    else if (open) lines.push(`Still firing: ${activeText(open, mirror, directory, units, nowMs)}`);
    if (Math.abs(nowMs - (sent.isEvent ? first.atMs : event.queuedMs)) > DELAYED_MS)
      lines.push(
        `Delayed since ${time(first.atMs)}${sent.currentValue === undefined ? '' : '; the value is the latest'}.`,
      );
    const words = {
      text: lines.concat(list?.lines ?? []).join('\n'),
      when,
      rule: rules.length > 1 ? '' : (mirror.rules.get(sent.rule)?.label ?? sent.rule),
      device: isAboutSites(sent.when) ? sent.device : deviceLabel(sent.device, directory),
      since: time(sent.sinceMs),
      isStillFiring: !!open,
    };
    return { ...sent, words };
  } catch {
    // A formatting error, such as an unknown time zone, must not block the notification, which is then sent with its stored text.
    return sent;
  }
}

/** Joins equal sentences, as in "Door: Action was single (3 times)". */
function counted(sentences: string[]): string[] {
  const alike = [...Map.groupBy(sentences, (text) => text)];
  const more = alike.splice(EVENT_LINES_MAX).flatMap(([, each]) => each).length;
  const lines = alike.map(([text, { length }]) => (length > 1 ? `${text} (${length} times)` : text));
  return more > 0 ? [...lines, `And ${more} more.`] : lines;
}

/** One notification in place of several, or of one about several devices. It has the rule of the first. */
function merged(
  parts: Part[],
  rules: string[],
  devices: string[],
  reader: Reader,
  options: MessageOptions,
): Notification {
  const all = parts.map(({ notification }) => notification);
  const { id, site, rule, when, state, isMissing, isUnwatched, reminder, escalatedTo, url } = all[0]!;
  const about = { site, rule, when, state, isMissing, isUnwatched, reminder, escalatedTo };
  const facts = parts.map(({ event }) => event.notification.facts);
  const shared = <Key extends keyof Facts>(key: Key): Facts[Key] | undefined =>
    facts.every((each) => each[key] === facts[0]?.[key]) ? facts[0]?.[key] : undefined;
  const isFlapping = all.every((each) => each.isFlapping);
  const severity = ALERT_SEVERITIES.find((level) => all.some((each) => each.severity === level));
  const ids = all.map((each) => each.id);
  const subject = {
    ...about,
    id: parts.length === 1 ? id : eventId(id, ids),
    hasAckExpired: all[0]?.hasAckExpired,
    isEvent: all[0]?.isEvent,
    isFlapping,
    severity,
    device: 'site',
    devices: devices.slice(0, LISTED_MAX),
    count: devices.length,
    atMs: all.reduce((last, each) => Math.max(last, each.atMs), 0),
    sinceMs: all.reduce((first, each) => Math.min(first, each.sinceMs), Number.POSITIVE_INFINITY),
    url: rules.length > 1 ? url?.replace(/\/alerts\/[^/]+$/, '/alerts') : url,
  };
  const open = rules.flatMap((name) => [...reader.alerts(name).values()].flat());
  const remaining =
    state === 'firing' ? 0 : new Set(open.flatMap((each) => (!each.isMissing === !isMissing ? each.device : []))).size;
  if (devices.length === 1 && all.some((each) => each.facts.kind === 'visible part'))
    return withFacts(subject, { kind: 'visible part', remaining: isMissing ? 0 : remaining });
  if (shared('kind') === 'closed')
    return withFacts(subject, { kind: 'closed', isGroup: true, text: shared('text') }, options.directory);
  const isOutage = facts.every(({ noData }) => noData === 'unknown' || noData === 'offline') || rules.length > 1;
  const flapping = parts.flatMap((part) => (isMissing && part.notification.isFlapping ? part.devices : []));
  const firing = {
    kind: firingKind(facts, isMissing),
    noData: rules.length > 1 ? undefined : shared('noData'),
    // A user with a scope may not be allowed to see the bridge.
    bridge: isOutage && !reader.hasScope ? bridgeOf(devices, options.directory) : undefined,
    flap: isMissing && isFlapping ? 'many' : shared('flap') === 'long' ? 'long' : undefined,
    names: flapping,
    waitedMs: shared('waitedMs'),
  } as const;
  const isSteady = shared('flap') === 'steady';
  const over = {
    kind: 'group over',
    remaining,
    isDropout: shared('isDropout'),
    flap: isSteady ? 'steady' : undefined,
  } as const;
  return withFacts(subject, { isGroup: true, ...(state === 'firing' ? firing : over) }, options.directory);
}

function firingKind(facts: Facts[], isMissing: boolean | undefined): Facts['kind'] {
  const areAll = (pattern: RegExp): boolean => facts.every(({ kind }) => pattern.test(kind));
  if (!isMissing) return areAll(/silent/) ? 'group silent' : 'group';
  if (areAll(/probes? (?:failed|stuck)/)) return 'group probes failed';
  return areAll(/probe/) ? 'group probes stopped' : 'group no data';
}
