import { duration, oneLine } from '../../../../core/base/command/output.ts';
import type { AlertNotification, DeviceLabel, MetricValue } from '../../../../core/protocol/index.ts';
import { RELATIONS } from '../../../../core/protocol/units/index.ts';
import { faultsText, type Lookup } from '../../../../core/protocol/wording/automation-text.ts';
import type { End, Facts, Kind, NoDataCause, Value } from '../../notifications/facts.ts';
import { ALERTS_PER_RULE_MAX } from './machine.ts';
import { amount } from './wording.ts';

/* Renders a notification's facts as a sentence: once for the published `summary`, and again for each person who reads it. */

/** The parts of a sentence that depend on its reader. */
export interface Words {
  /** A device's name, and its name with its location. */
  name(device: string): string;
  title(device: string): string;
  /** The rule's condition, as one that holds, that held, or that has ended. */
  condition(tense: 'holds' | 'held' | 'ended'): string;
  amount(of: Value, value: MetricValue): string;
  /** A word such as "open", if the value is a state. */
  state?(of: Value): string | undefined;
  /** Names the devices in an automation's faults. */
  lookup?: Lookup;
  /** Replaces the first few names of a group. */
  list?: string | undefined;
  /** True for a person, who needs no names of rule inputs and no repetition. */
  isPlain?: boolean;
}

export type Subject = Omit<AlertNotification, 'summary'>;
type Context = Subject & Omit<Facts, 'label' | 'device' | 'when'> & Parts;
interface Parts {
  words: Words;
  /** The subject's title, such as "Cold room (Cellar)" or "3 devices". */
  who: string;
  /** The first few names of a group, after a colon. */
  list: string;
  label: string | undefined;
  of: string;
  /** Chooses by the notification's state. */
  pick(firing: string, resolved: string): string;
}

export const LISTED_MAX = 5;
const FAULTS_LENGTH_MAX = 500;

const AFTER_REPLACEMENT = 'Correct the sensor or the rule, or acknowledge to accept that';
const CAUSES: Record<NoDataCause, string> = {
  unknown: '',
  offline: 'the connection is offline',
  battery: 'the battery was low',
  late: 'readings arrive, but too late to be checked',
  broker: 'Lattice cannot receive readings',
  stalled: 'Lattice is not processing readings',
  moved: 'the location has changed. Correct the location or the rule; acknowledging accepts the move',
  changed: 'the device has stopped matching the rule. Correct the device or the rule; acknowledging accepts the change',
  unset: 'an attribute that the rule needs is missing or not a number',
  unread: 'their values have other names than the rule reads',
  replaced: `the new sensor does not report a value that the rule needs. ${AFTER_REPLACEMENT}`,
  absent: 'no device of that name reports the values that the rule needs',
  unmatched: '',
};
const END_TEXTS: Record<End, string> = {
  removed: 'was removed',
  unwatched: 'is no longer watched',
  away: 'was put away',
  replaced: 'has a new sensor',
  deleted: 'had a reading that was deleted',
  reinstalled: 'was reinstalled or restored',
  newLimit: 'is reporting within its new limit',
};
const FLAPS: Record<NonNullable<Facts['flap']>, string> = {
  begun: '. The alert is flapping; the next notification comes when it has settled',
  settled: '. The alert has stopped flapping and is still firing',
  one: '. It keeps dropping out; you hear again of any silence of 4 hours, and once it has been steady for a day',
  many: '. They keep dropping out; you hear again of any silence of 4 hours, and once they have been steady for a day',
  long: '. That is longer than a dropout; the all-clear comes after a steady day',
  steady: '. That has been steady for a day',
};

export const SENTENCES: Record<Kind, (context: Context) => string> = {
  values: ({ who, state, values = [], quotes, isLast, isEvent, words }) => {
    const isQuoted = quotes === 'needed' || (quotes === 'implied' && !words.isPlain);
    const text = valuesText(values, words, isEvent ? 'was' : state === 'firing' ? 'is' : 'is back at');
    return `${who}: ${text}${isQuoted ? ` (${words.condition('holds')})` : ''}${isLast ? ' (its last reading)' : ''}`;
  },
  condition: ({ who, text, quotes, words, pick }) =>
    `${who}: ${pick(`${text}${quotes ? ` (${words.condition('holds')})` : ''}`, words.condition('ended'))}`,
  battery: ({ who, label, words }) =>
    `${who}: the battery is no longer low${words.isPlain && label === 'Battery' ? '' : ` (${label})`}`,
  'probe stuck': ({ who, label, pick }) =>
    `${who}: ${label} ${pick('has not changed for days, so its sensor may be stuck', 'is changing again')}`,
  'probe failed': ({ who, label, pick }) =>
    `${who}: ${label} ${pick('shows an error value, so its probe has probably failed', 'is measured again')}`,
  'probe stopped': ({ who, label, pick }) =>
    `${who}: ${label} ${pick('has stopped arriving, although the device still reports', 'is arriving again')}`,
  'probe unavailable': ({ who, label, pick }) =>
    `${who}: ${label} ${pick('is unavailable or out of range, although the device still reports; its probe may have failed', 'is arriving again')}`,
  'short window': ({ who, label, pick }) =>
    `${who}: ${label} ${pick("has too few readings for the rule's period, so it is not watched", 'has enough readings, and is watched')}`,
  'group short window': ({ who, list }) => `Too few readings for the rule's period, so it does not watch ${who}${list}`,
  anomaly: ({ who, text, value, pick }) =>
    `${who}: ${pick(`anomaly in ${text} (${value})`, `the anomaly in ${text} is over`)}`,
  silent: ({ who, durationMs, pick }) =>
    `${who} ${pick(durationMs === undefined ? 'is silent' : `has been silent for ${duration(durationMs)}`, 'is reporting again')}`,
  'no data': ({ who, durationMs, noData, pick }) =>
    pick(
      `${who}: no data${durationMs ? ` for ${duration(durationMs)}` : ''}, so it is not watched${causeText(noData)}`,
      `${who} is reporting again`,
    ),
  unmatched: ({ pick }) =>
    pick(
      'The rule watches nothing: no device matches it and reports its values',
      'The rule has a device to watch again',
    ),
  uncovered: ({ who, noData = 'moved', names = [], pick }) => {
    if (noData === 'unset')
      return `${who} ${pick(`is not watched by this rule: its attribute ${names.join(' or ')} is missing or not a number`, 'is now watched')}`;
    if (noData === 'unread')
      return `${who} ${pick(`is not watched by this rule, which does not read its ${names.join(', ')}. Correct the condition, or exclude the device`, 'is now watched')}`;
    const why = names[0] ? `the new sensor does not report ${names.join(', ')}. ${AFTER_REPLACEMENT}` : CAUSES[noData];
    return `${who} ${pick(`is no longer watched by this rule: ${why}`, 'is watched again')}`;
  },
  'dropping out': ({ who }) => `${who} keeps dropping out, and is reporting now`,
  ended: ({ who, machine = who, label, end = 'removed' }) => `${machine}${label ? `: ${label}` : ''} ${END_TEXTS[end]}`,
  acknowledged: ({ who, ack }) =>
    `${who}: acknowledged by ${ack?.by}${ack?.comment ? `: ${oneLine(ack.comment, 200)}` : ''}`,
  closed: ({ who, list, text, isGroup }) => `${who}: ${text}${isGroup ? list : ''}`,
  'site silent': (context) => `The site ${SENTENCES.silent(context)}`,
  'site unwatched': ({ who, end, pick }) =>
    `The site ${who} ${end ? END_TEXTS[end] : pick('is not watched: its alerts do not reach the hub', 'is watched again')}`,
  'site alert': ({ who, end, text, pick }) =>
    end
      ? `The site ${who} ${END_TEXTS[end]}, so it is unknown whether this has ended: ${text}`
      : `${pick('At', 'No longer firing at')} ${who}: ${text}`,
  'site alerts': (context) => {
    const { members = [], unlisted, words, pick } = context;
    const texts = members.map(([who, facts]) =>
      SENTENCES[facts.kind as Kind]({ ...facts, who, words, pick } as Context),
    );
    return `${texts.join('; ')}${unlisted ? `; and ${unlisted} more` : ''}${stillOpen(context, 'firing')}`;
  },
  'site fault': ({ text, faults = [], pick }) =>
    pick(
      `${text}`,
      faults[0] === 'single copy'
        ? 'Messages are no longer acknowledged with one copy'
        : faults.includes('quorum')
          ? 'The gateways have a quorum again'
          : 'Changes can be saved again',
    ),
  'node down': ({ who, machine = who, text = `${who} is down`, pick }) => pick(text, `${machine} is up again`),
  'automation fault': ({ who, text, automation, words, pick }) =>
    pick(
      automation?.length ? oneLine(`${faultsText(automation, words.lookup)}.`, FAULTS_LENGTH_MAX) : `${text}`,
      who === 'site' ? 'The automations are confirmed again' : `The automation ${who} no longer has a fault`,
    ),
  disk: ({ who, value, pick }) => `${who}: the disk is ${pick(`${value}% full`, `back at ${value}%`)}`,
  'readings dropped': ({ who, text, pick }) =>
    `${who} ${pick(`dropped readings (${text}); see lattice gap list`, 'has stopped dropping readings')}`,
  'store unreachable': ({ text, pick }) =>
    pick(`A store is unreachable from ${text}`, 'The stores are reachable again'),
  group: ({ who, list, words }) => `${words.condition('holds')} on ${who}${list}`,
  'group silent': ({ who, list }) => `${who} are silent${list}`,
  'group no data': ({ who, list, noData }) =>
    `${noData === 'unset' || noData === 'unread' || noData === 'changed' ? `The rule does not watch ${who}` : `No data from ${who}`}${list}${causeText(noData)}`,
  'group probes failed': ({ who, list }) => `A probe has failed or is stuck on ${who}${list}`,
  'group probes stopped': ({ who, list, words }) =>
    `A metric of ${words.condition('holds')} has stopped arriving from ${who}${list}`,
  'group over': (context) => {
    const { who, list, isMissing, isUnwatched, isDropout } = context;
    const [over, open] = isMissing
      ? ['watched again', isDropout ? 'dropping out' : 'without data']
      : ['recovered', 'firing'];
    return `${who} ${isUnwatched ? 'no longer watched' : over}${list}${stillOpen(context, open)}`;
  },
  'visible part': (context) =>
    `${context.devices.map((device) => idOrName(device, context.words)).join(', ')}: ${outcomeOf(context)}${stillOpen(context, 'firing')}`,
  excursion: ({ of, count, durationMs = 0, excursion, values, words }) => {
    const { times = 1, from, to, isOpen } = excursion ?? {};
    const others = times > 1 ? `, the worst of ${times} times${count > 1 ? ` on ${count} devices` : ''}` : '';
    const peak = values ? ` ${valuesText(values, words, 'reached')}.` : '';
    return `${words.name(of)}: ${words.condition('held')} during an outage, for ${duration(durationMs)}, from ${from} to ${to}${others}.${peak}${isOpen ? ' It still held at the last reading.' : ''}`;
  },
  overflow: ({ device, devices, count, words, pick }) =>
    pick(
      `${words.condition('holds')} on ${count} more, such as ${listOf(devices.slice(0, LISTED_MAX).map((each) => idOrName(each, words)))}. A rule lists only ${ALERTS_PER_RULE_MAX} alerts`,
      `${words.condition('holds')}: the devices beyond the rule's limit have recovered, or ${device} no longer watches them`,
    ),
  test: ({ label, words }) => `This is a test of the rule ${label} (${words.condition('holds')})`,
};

/** Undefined for a notice. */
export function sentenceOf(sent: Subject, facts: Facts, given: Words): string | undefined {
  if (!Object.hasOwn(SENTENCES, facts.kind)) return undefined;
  const { device, devices, count, state } = sent;
  const words = facts.noun ? { ...given, name: String, title: String } : given;
  const list = given.list ?? listOf(devices.slice(0, LISTED_MAX).map(words.title), count);
  const context: Context = {
    ...sent,
    ...facts,
    device,
    when: sent.when,
    words,
    who: facts.isGroup ? `${count} ${facts.noun ?? 'device'}${count === 1 ? '' : 's'}` : words.title(device),
    list: list && `: ${list}`,
    label: facts.label,
    of: facts.device ?? device,
    pick: (firing, resolved) => (state === 'firing' ? firing : resolved),
  };
  return SENTENCES[facts.kind as Kind](context) + remarksOf(context);
}

/** The words of the published `summary`: stored units, and the condition as it was written. */
export function storedWords(
  when: string,
  labelOf: (device: string) => DeviceLabel | undefined = () => undefined,
): Words {
  const name = (device: string): string => labelOf(device)?.label ?? device;
  return {
    name,
    title: (device) => (labelOf(device)?.location ? `${name(device)} (${labelOf(device)?.location})` : name(device)),
    condition: (tense) => ({ holds: when, held: `${when} held`, ended: `no longer ${when}` })[tense],
    amount: ({ unit }, value) => amount(value, unit),
  };
}

/** Such as "Air temperature is -3 °C, below 2 °C". */
export function valuesText(values: Value[][], words: Words, verb = 'is'): string {
  const textOf = (of: Value): string => {
    const { label, device, value, unit, limit, isBatteryLow } = of;
    const [subject, state] = [device ? `${label} of ${idOrName(device, words)}` : label, words.state?.(of)];
    const text = `${subject} ${state ? `is ${state}` : `${verb} ${words.amount(of, value)}`}`;
    if (isBatteryLow && words.isPlain && subject === 'Battery' && unit === '%') return `battery ${value}%`;
    if (isBatteryLow !== undefined) return `the battery is ${isBatteryLow ? '' : 'not '}low (${text})`;
    return limit && !state ? `${text}, ${RELATIONS[limit[0]]} ${words.amount(of, limit[1])}` : text;
  };
  return [...new Set(values.map((inputs) => inputs.map(textOf).join(', ')))].join('; ');
}

function remarksOf({ kind, bridge, names, flap, waitedMs, hasAckExpired, isAsFired, words }: Context): string {
  if (kind === 'acknowledged' || kind === 'closed' || kind === 'visible part') return '';
  const through = bridge ? `. They all report through ${words.name(bridge)}, so check that first` : '';
  const repeated = kind.startsWith('group') && names?.[0] && listOf(names.map((each) => idOrName(each, words)));
  const note = flap ? FLAPS[flap] : repeated ? `. Keeps dropping out: ${repeated}` : '';
  const late = waitedMs === undefined ? hasAckExpired && 'The acknowledgement has expired' : waitText(waitedMs);
  return through + note + (late ? `${isAsFired ? ' (when the alert fired)' : ''}. ${late}` : '');
}

function outcomeOf({ ack, state, isPast, isUnwatched, isMissing, isFlapping, words }: Context): string {
  if (ack) return `acknowledged by ${ack.by}`;
  if (isPast) return `${words.condition('held')} during an outage`;
  if (isUnwatched) return 'no longer watched';
  if (state === 'resolved') return isMissing ? 'watched again' : 'the alert is over';
  return isMissing ? `no data${isFlapping ? '; keeps dropping out' : ''}` : words.condition('holds');
}

const idOrName = (device: string, words: Words): string => (words.isPlain ? words.name(device) : device);
const causeText = (cause: NoDataCause | undefined): string => (cause && CAUSES[cause] ? `; ${CAUSES[cause]}` : '');
const stillOpen = ({ remaining }: Context, how: string): string => (remaining ? `; ${remaining} still ${how}` : '');

function listOf(names: readonly string[], count = names.length): string {
  const more = count - LISTED_MAX;
  return `${names.slice(0, LISTED_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** Uses exact hours or minutes where possible, since `duration` would round 90 minutes to 2 h. */
function waitText(ms: number): string {
  const time = ms % 3_600_000 === 0 ? `${ms / 3_600_000} h` : ms % 60_000 === 0 ? `${ms / 60_000} min` : duration(ms);
  return `Not acknowledged after ${time}`;
}
