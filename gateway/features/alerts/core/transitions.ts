import type { AlertAck } from '../../../../core/protocol/alerts/alert-rules.ts';
import { isSteady } from './flapping.ts';
import {
  type Alert,
  type Alerts,
  awaitsOthers,
  type Changes,
  detect,
  type FollowUp,
  isEdited,
  isMissing,
  lastEndMs,
  type Member,
  type Observation,
  type Rule,
  type Step,
} from './machine.ts';
import { isAboutDevices } from './rule.ts';
import { isSilenced } from './silences.ts';
import { subjectOf } from './subject.ts';

/*
 * Turns the devices' changes into the events of the history, which programs also receive. Their form and timing are documented: many alerts
 * that fire in one step are one event (a batch), and their recoveries are reported together. People's messages are collected from the
 * events by gateway/features/notifications.
 */

export interface Transition {
  state: 'firing' | 'resolved';
  atMs: number;
  members: Member[];
  isGroup: boolean;
  /** Members of the group that are still firing. */
  remaining: number;
  isSilenced: boolean;
  /** True if the alert's firing was recorded earlier, and this reports a reminder, escalation, acknowledgement or end of a silence. */
  isReminder: boolean;
  followUp?: FollowUp;
  ack?: AlertAck;
  hasAckExpired?: true;
  /** Set if this repeats the alerts' state after a partition. It gives the event an id of its own. */
  correctedMs?: number;
  /** Set if this ends the alerts only for the recipients that an edit or a removal has taken from their rule. */
  farewellMs?: number;
  /** Set if a recovery goes to only some recipients: to people at once, and to programs and the history with the rest of its batch. */
  only?: 'people' | 'programs';
  /** Set if this reports that the alert began to flap at `sinceMs` or, with `isOver`, that it has breached steadily since `sinceMs`. */
  flapping?: { isOver: boolean; sinceMs: number };
  /** See `Observation`. */
  occurrence?: string | undefined;
}

/** Limits on the events of one step, so that it fits in one KV transaction. The other changes wait for the next step. */
const EVENTS_MAX = { recoveries: 25, followUps: 10, flapping: 3 };
const BATCH_MIN = { noData: 2, silent: 3, other: 10 };

/** Runs `detect`, and returns its changes as transitions. Unchanged alerts keep their object identity. */
export function step(
  rule: Rule,
  stored: Alerts,
  input: Step,
): { alerts: Alerts; transitions: Transition[]; untracked: Observation[] } {
  const { nowMs } = input;
  const owed = [...stored].filter(([, alert]) => isClosed(alert));
  const before = new Map(stored);
  for (const [key, { closed }] of owed) before.set(key, closed as Alert);
  const { alerts, changes, untracked } = detect(rule, before, input);
  const byKind = (members: Member[]): Member[][] =>
    partition(members, ([key, { isMuted }]) => `${isMissing(key)} ${!isMuted}`);
  const ended = new Map(changes.ended);
  // A recovery that programs still lack goes first if its device is in breach again.
  const isReopened = ([key]: Member): boolean => ended.has(key) || (alerts.get(key)?.phase ?? 'over') !== 'over';
  const reopened = byKind(owed.filter(isReopened)).map((members) => recovery(members, { only: 'programs' }));
  const transitions = [
    ...reopened,
    ...byKind(changes.fired).flatMap((members) => firings(rule, [alerts, ended], members, nowMs)),
    ...byKind(changes.unmuted)
      .flatMap((members) => firings(rule, [alerts, ended], members, nowMs))
      .map((each) => ({ ...each, atMs: nowMs, isReminder: true })),
    ...byKind(changes.ackExpired).map((members) => ({ ...again(members, nowMs), hasAckExpired: true as const })),
    ...followUps(rule, alerts, changes.followUps, nowMs),
    ...flappingNotices(alerts, changes, nowMs),
    ...recoveries(
      alerts,
      owed.filter((member) => !isReopened(member)),
      [...ended],
      EVENTS_MAX.recoveries - reopened.length,
      input,
    ),
  ];
  return { alerts, transitions, untracked };
}

/** An event's only transition. Nobody can acknowledge it, so it reaches the escalation contacts at once. */
export function occurred(rule: Rule, seen: Observation): Transition {
  const { device, atMs, value, detail, cause, severity, occurrence } = seen;
  const [isMuted, escalatedMs] = [isSilenced(rule, device, atMs), Number.POSITIVE_INFINITY];
  const alert: Alert = { phase: 'firing', sinceMs: atMs, lastMs: atMs, value, detail, cause, isMuted, escalatedMs };
  return { ...transition('firing', atMs, [[device, severity ? { ...alert, severity } : alert]]), occurrence };
}

/** Whether an alert has ended, and only its event is still due. */
export const isClosed = ({ closed }: Alert): boolean => closed !== undefined;

/** Marks a batch's alerts in whichever of `states` has them as firing, since an alert can fire and end in one step. */
function firings(rule: Rule, states: Map<string, Alert>[], members: Member[], nowMs: number): Transition[] {
  const isBatch = members.length >= batchMin(rule, members);
  // Negates the id of a muted batch, so that muted and notified devices that fire in the same step get separate ones.
  const group = isBatch ? (members[0]?.[1].isMuted ? -nowMs : nowMs) : undefined;
  // One message covers a batch, so it is damped for hours only if all its sensors keep dropping out.
  const isRepeated = members.every(([, { flap }]) => flap?.isDropout);
  for (const alerts of states)
    for (const [key, { flap }] of members) {
      const alert = alerts.get(key);
      if (alert?.phase === 'firing')
        alerts.set(key, { ...alert, group, ...(isBatch && !isRepeated && flap?.windowMs && { flap: undefined }) });
    }
  const flapping = (sinceMs: number) => ({ flapping: { isOver: false, sinceMs } });
  if (isBatch) return [{ ...transition('firing', nowMs, members), isGroup: true, ...(isRepeated && flapping(nowMs)) }];
  return members.map((one) => {
    const { firedAtMs = nowMs, flap } = one[1];
    return { ...transition('firing', firedAtMs, [one]), ...(flap?.state === 'reported' && flapping(flap.atMs)) };
  });
}

function followUps(rule: Rule, alerts: Map<string, Alert>, due: Changes['followUps'], nowMs: number): Transition[] {
  const membersOf = (part: typeof due): Member[] => part.map(({ member }) => member);
  const parts = partition(due, ({ member, followUp }) => JSON.stringify([isMissing(member[0]), followUp])).flatMap(
    (alike) => (alike.length < batchMin(rule, membersOf(alike)) ? alike.map((one) => [one]) : [alike]),
  );
  for (const { member, previous } of parts.splice(EVENTS_MAX.followUps).flat()) putOff(alerts, member[0], previous);
  return parts.map((part) => ({ ...again(membersOf(part), nowMs), followUp: part[0]?.followUp as FollowUp }));
}

function flappingNotices(alerts: Map<string, Alert>, { flapping, longSilent }: Changes, nowMs: number): Transition[] {
  // An alert of a batch gets no notice, since it is still firing, and a batch exists to avoid one event for each device.
  const due = flapping.filter(({ previous }) => previous.group === undefined);
  for (const { key, previous } of due.splice(EVENTS_MAX.flapping)) putOff(alerts, key, previous);
  const notices = due.map(({ key, previous, isOver, sinceMs }) => ({
    members: [[key, previous] as Member],
    isOver,
    sinceMs,
  }));
  return [...(longSilent ? [{ ...longSilent, isOver: true }] : []), ...notices].map(({ members, isOver, sinceMs }) => ({
    ...transition('firing', nowMs, members),
    isGroup: members.length > 1,
    flapping: { isOver, sinceMs },
  }));
}

/** `ended` has this step's recoveries, and `owed` the earlier ones that only people have been told of. */
function recoveries(
  alerts: Map<string, Alert>,
  owed: Member[],
  ended: Member[],
  eventsMax: number,
  { nowMs, othersOf }: Step,
): Transition[] {
  const batchOf = ([key, { group }]: Member): string => (group === undefined ? key : `${isMissing(key)} ${group}`);
  const firing = ended.length + owed.length > 0 ? [...alerts].filter(([, { phase }]) => phase === 'firing') : [];
  const [open, fresh] = [Map.groupBy(firing, batchOf), new Set(ended)];
  const isEnded = ([, { end, flap }]: Member): boolean => end !== undefined && isSteady(flap, nowMs);
  const transitions: Transition[] = [];
  for (const [batch, members] of Map.groupBy([...owed, ...ended], batchOf)) {
    const [[, first], rest] = [members[0] as Member, open.get(batch) ?? []];
    const others = (first.noData?.incident && othersOf?.(first.noData.incident)) || [];
    const mustWait = awaitsOthers(first, [...members, ...rest, ...others], isEnded, nowMs);
    const news = members.filter((member) => fresh.has(member));
    // Reports devices that the rule no longer covers (`isGone`) separately, so that they are not listed as recovered.
    const events = (some: Member[], only?: Transition['only']): Transition[] =>
      partition(some, ([, { end }]) => end?.isGone).map((alike) =>
        recovery(alike, { remaining: rest.length, ...(only && { only }) }),
      );
    const isWhole = !mustWait && news.length === members.length;
    const due = isWhole
      ? events(members)
      : [...events(news, 'people'), ...(mustWait ? [] : events(members, 'programs'))];
    const hasRoom = transitions.length + due.length <= eventsMax;
    if (hasRoom) transitions.push(...due);
    for (const member of hasRoom && !mustWait ? [] : members) {
      const [key, alert] = member;
      const closed = alerts.get(key) ?? alert.closed;
      alerts.set(key, closed === alert.closed || (!hasRoom && fresh.has(member)) ? alert : { ...alert, closed });
    }
  }
  return transitions;
}

function recovery(members: Member[], more: Pick<Partial<Transition>, 'only' | 'remaining'>): Transition {
  const isGroup = members.length > 1 || members[0]?.[1].group !== undefined;
  return { ...transition('resolved', lastEndMs(members), members), isGroup, ...more };
}

function again(members: Member[], nowMs: number): Transition {
  return { ...transition('firing', nowMs, members), isGroup: members.length > 1, isReminder: true };
}

function putOff(alerts: Map<string, Alert>, key: string, previous: Alert): void {
  if (alerts.get(key)?.phase === 'firing') alerts.set(key, previous);
}

function partition<T>(all: T[], keyOf: (each: T) => unknown): T[][] {
  return [...Map.groupBy(all, keyOf).values()];
}

/** Resolves the alerts of a removed or changed rule. Beyond `singlesMax`, the rest share a transition. */
export function endAll(alerts: Alerts, nowMs: number, singlesMax = EVENTS_MAX.recoveries): Transition[] {
  const firing = [...alerts].filter(([, { phase }]) => phase === 'firing');
  const single = firing.filter(([, { group }]) => group === undefined).slice(0, singlesMax);
  const rest = firing.filter((member) => !single.includes(member));
  return [
    ...single.map((one) => transition('resolved', nowMs, [one])),
    ...partition(rest, ([, { isMuted }]) => !isMuted).map((members) => ({
      ...transition('resolved', nowMs, members),
      isGroup: true,
    })),
  ];
}

/** Repeats the alarms that nobody has acknowledged, for a new recipient. More than `singlesMax` of a kind share a transition. */
export function restate(rule: Rule, alerts: Member[], nowMs: number, singlesMax: number): Transition[] {
  const open = alerts.filter(
    ([key, { phase, end, closed, ack, isMuted }]) =>
      phase === 'firing' && !end && !closed && !ack && !isMuted && !isSilenced(rule, key, nowMs),
  );
  return partition(open, ([key]) => isMissing(key))
    .flatMap((alike) => (alike.length > singlesMax ? [alike] : alike.map((one) => [one])))
    .map((members) => again(members, nowMs));
}

function batchMin({ condition }: Rule, members: Member[]): number {
  const isOutage = isAboutDevices(condition) && members.every(([, { noData }]) => noData && !isEdited(noData));
  if (isOutage && new Set(members.map(([key]) => subjectOf(key).device)).size > 1) return BATCH_MIN.noData;
  return condition.kind === 'silent' || members.every(([, { noData }]) => noData) ? BATCH_MIN.silent : BATCH_MIN.other;
}

export function transition(state: Transition['state'], atMs: number, members: Member[]): Transition {
  const isMuted = members.every(([, alert]) => alert.isMuted);
  return { state, atMs, members, isGroup: false, remaining: 0, isSilenced: isMuted, isReminder: false };
}
