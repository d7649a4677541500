import { type ClockStep, DAY_MS } from '../../../../core/base/time/index.ts';
import type { AlertAck } from '../../../../core/protocol/alerts/alert-rules.ts';
import { contactsOf, repeatMsOf } from '../../../../core/protocol/alerts/alert-selection.ts';
import { fnv1a } from '../../../../core/protocol/index.ts';
import type { Cause, End, NoDataCause } from '../../notifications/facts.ts';
import type { Level } from './comparison.ts';
import {
  crossed,
  crossesLimit,
  dropoutAt,
  type Flap,
  flapWindowOf,
  isBrief,
  isFarBreach,
  isLongDropout,
  isSteady,
  isUnconfirmed,
  notified,
  silentSinceMs,
  swung,
} from './flapping.ts';
import { type Rule as AlertRule, CLOCK_STEP_MS, isAboutDevices, severityOf } from './rule.ts';
import { isSilenced, type Silences } from './silences.ts';
import { subjectOf } from './subject.ts';

/*
 * The alerts of one rule, as a pure state machine. Each device goes through
 *
 *     pending --(held for `forMs`)--> firing --(clear)--> resolved
 *
 * Observations only mark alerts; `fire` and `resolve` make the transitions. It returns every device's change, and knows nothing of
 * notifications or recipients.
 */

export type Rule = Pick<
  AlertRule,
  'condition' | 'forMs' | 'createdAtMs' | 'flapWindowMs' | 'severity' | 'repeatMs' | 'escalations'
> &
  Silences;

/** Marks an alert about a metric, a device or a whole rule that has no data. */
interface NoData {
  cause: NoDataCause;
  /** True while the device reports without the alert's metric; false if it has since fallen silent too. */
  isPartial?: boolean | undefined;
  /** Identifies an outage of devices that different rules watch, by the time at which it was found. */
  incident?: number;
  /** A bit mask of the rule's targets that are not notified, because another rule already notifies them. */
  skipped?: number | undefined;
  /**
   * For the causes `moved` and `replaced`: a hash of the rule's device selector when the alert began. A different hash means that a user
   * has since edited the selector, so a device that it omits was omitted on purpose and needs no alert.
   */
  selection?: number;
  /** For the cause `moved`: the device kept its location, but stopped matching the rule's terms. */
  isChanged?: true;
  /** For the cause `replaced`: the rule's metrics that the old sensor reported, and the new one does not. For `unread`: the device's fields. */
  metrics?: string[];
}

/** A change in whether a device or node breaches a rule's condition. */
export interface Observation {
  /** The alert's key; see `subjectOf`. */
  device: string;
  /** `gone`: the rule no longer applies to the device. */
  level: Level | 'gone';
  atMs: number;
  value?: number | undefined;
  /** Why it is `gone`. Default: the device was removed. */
  reason?: End | undefined;
  /** What `value` and `cause` cannot hold, such as a text value, a probe's fault or another site's alert. */
  detail?: string | undefined;
  cause?: Cause | undefined;
  /** Earlier readings were skipped, so it is unknown how long the condition held. */
  isLate?: boolean | undefined;
  noData?: NoData;
  /** Overrides the rule's severity. */
  severity?: AlertRule['severity'];
  /**
   * For a `site alert` rule, which mirrors a connected site's alerts: identifies one firing at that site. A new value shows that the alert
   * has fired again, even if the recovery in between was never received.
   */
  episode?: string;
  /** With `noData`: the time of the last reading. */
  sinceMs?: number;
  /** Identifies the reading in which an event occurred. Such a breach is notified, but opens no alert. */
  occurrence?: string;
}

export interface Alert {
  /** A resolved alert stays as `over` for a while, so that readings replayed after a failover cannot fire it again. */
  phase: 'pending' | 'firing' | 'over';
  sinceMs: number;
  /** The time of the last observation. */
  lastMs: number;
  value?: number | undefined;
  detail?: string | undefined;
  cause?: Cause | undefined;
  noData?: NoData | undefined;
  severity?: AlertRule['severity'];
  episode?: string;
  firedAtMs?: number;
  /** The time of the last rename that the alert has followed. */
  movedMs?: number;
  /** The firing notification is still owed: a silence withheld it, or NOTIFY_AGAIN asked for another. */
  isMuted?: boolean;
  /** Set by transitions.ts: identifies the alerts that one event reported, by its time, negated if they were muted. */
  group?: number | undefined;
  /** Set when the device has recovered or was removed, until the `resolved` transition reports that. */
  end?: Pick<Observation, 'atMs' | 'value' | 'reason'> & { isGone: boolean };
  /** Set by transitions.ts while a recovery waits for its event: the alert as it really is. */
  closed?: Alert | undefined;
  /** Tracks whether the alert is flapping, that is, alternating between breach and recovery. Present after a recent recovery. */
  flap?: Flap | undefined;
  /**
   * When notifications resumed after a silence, an acknowledgement or muted dropouts; reminders and escalations are timed from it. This field and
   * those below are cleared when the alert ends.
   */
  unmutedMs?: number;
  ack?: AlertAck | undefined;
  reminders?: number | undefined;
  /** How far the alert has escalated: the configured delay (`afterMs`) of the last escalation that was sent. */
  escalatedMs?: number | undefined;
  /** A hash of the contacts escalated to so far, to detect an edit of the rule's escalations. Their names would take too much space. */
  escalatedHash?: number | undefined;
}

export type Alerts = ReadonlyMap<string, Alert>;

/** `afterMs` is how long the alert had to be unacknowledged. */
export type FollowUp = { afterMs: number; escalatedTo?: string[]; reminder?: number };

/** The sensor that an alert is about. */
export interface Sensor {
  intervalMs: number | undefined;
  /** Its last reading, unless it may stay silent for ever. */
  seenMs: number | undefined;
  /** For how long the site could have heard it since a time. */
  ageMs: (sinceMs: number) => number;
}

export interface Step {
  nowMs: number;
  observations: readonly Observation[];
  /** False while readings may be waiting that would cancel a pending alert, as during a failover. */
  isSettled: boolean;
  /** The last large jump of the site's synchronized clock. The skipped time must not count towards how long a condition has held. */
  clockStep?: ClockStep | undefined;
  sensorOf?: (key: string) => Sensor | undefined;
  /** The other rules' firing alerts of an incident. */
  othersOf?: (incident: number) => Member[];
  locationOf?: (key: string) => string | undefined;
}

/** What a step has changed. `previous` lets the caller put a change off until the next step. */
export interface Changes {
  fired: Member[];
  /** Alerts that are still firing when their silence ends, or that have news. */
  unmuted: Member[];
  ackExpired: Member[];
  followUps: { member: Member; followUp: FollowUp; previous: Alert }[];
  /** Alerts that have begun to flap or, with `isOver`, whose flapping has ended in a steady breach. */
  flapping: { key: string; isOver: boolean; sinceMs: number; previous: Alert }[];
  /** Sensors that kept dropping out, and have now been silent for hours. */
  longSilent: { members: Member[]; sinceMs: number } | undefined;
  /** The alerts as they were just before they ended. */
  ended: Member[];
}

export type Member = [device: string, alert: Alert];

export const ALERTS_PER_RULE_MAX = 10_000;
/** Sensors return from an outage at their own pace, so they wait for each other for a third of its length, within these limits. */
const RETURN_MS = { min: 60_000, max: 7_200_000 };
/** A larger outage is not remembered as its sensors' dropouts, since their state might not fit in one KV transaction. */
const DROPOUTS_MAX = 500;
const OVER_KEPT_MS = 300_000;
/** How long a metric must at least be missing before its alert fires, so that a single failed sensor reading raises no alert. */
const MISSING_MS_MIN = 20_000;

/** The delay of a no-data alert that a user's edit can cause. A user who moves a device has this long to update its rule to match. */
const EDIT_MS = 60_000;
/** Makes `unmute` drop a firing alert's acknowledgement and notify again, as soon as no silence covers the alert. */
const NOTIFY_AGAIN = { isMuted: true };

/**
 * Applies observations and elapsed time to a rule's alerts. Unchanged alerts keep their object identity. `untracked` lists the observations
 * for which no alert was created, for example because the rule already has ALERTS_PER_RULE_MAX alerts.
 */
export function detect(
  rule: Rule,
  before: Alerts,
  input: Step,
): { alerts: Map<string, Alert>; changes: Changes; untracked: Observation[] } {
  const alerts = new Map(before);
  const untracked: Observation[] = [];
  const evictable = alerts.entries();
  const hasRoom = (): boolean => {
    if (alerts.size < ALERTS_PER_RULE_MAX) return true;
    // Evicts a resolved alert to make room. All calls share the `evictable` iterator, so the map is scanned only once.
    for (const [key, { phase }] of evictable) if (phase === 'over') return alerts.delete(key);
    return false;
  };
  for (const observation of input.observations) {
    const known = alerts.get(observation.device);
    const next = observe(rule, known, observation, input);
    if (known === undefined && (next === undefined || !hasRoom())) untracked.push(observation);
    else if (next !== undefined) alerts.set(observation.device, next);
  }
  for (const [device, alert] of alerts) {
    const keptMs = Math.max(OVER_KEPT_MS, (alert.flap && (alert.flap.windowMs ?? rule.flapWindowMs)) ?? 0);
    if (alert.phase === 'over' && Math.abs(input.nowMs - alert.lastMs) > keptMs) alerts.delete(device);
    // The time that a clock step skips does not count towards a steady day.
    else if (
      alert.end &&
      alert.flap?.isDropout &&
      heldMs(rule, alert.flap.atMs, input.nowMs, input.clockStep) < input.nowMs - alert.flap.atMs
    )
      alerts.set(device, { ...alert, flap: swung(alert.flap, input.nowMs) });
    else alerts.set(device, withoutFutureTimes(alert, input.nowMs));
  }
  const changes = {
    fired: fire(rule, alerts, input),
    unmuted: unmute(rule, alerts, input.nowMs),
    ackExpired: expireAcks(rule, alerts, input),
    followUps: followUp(rule, alerts, input),
    longSilent: noteLongDropouts(rule, alerts, input),
    flapping: noteFlapping(rule, alerts, input),
    ended: resolve(rule, alerts, input),
  };
  return { alerts, changes, untracked };
}

export const isEdited = ({ cause }: NoData): boolean =>
  ['moved', 'replaced', 'unset', 'unread', 'absent', 'unmatched'].includes(cause);

/** False if the data is missing because of a user's edit, or a fault of Lattice itself. */
export const isSensorsFault = (noData: NoData | undefined): boolean =>
  noData === undefined || !(isEdited(noData) || noData.cause === 'broker' || noData.cause === 'stalled');

/** Whether a breach reports the failed probe of a sensor whose alert says that it sends nothing. */
export const isBackFailed = (alert: Alert | undefined, { detail }: Observation): boolean =>
  detail !== undefined && alert?.noData !== undefined && !isEdited(alert.noData) && alert.noData.cause !== 'late';

export function isMissing(key: string): boolean {
  return subjectOf(key).isMissing === true;
}

function forMsOf({ forMs, condition }: Rule, key: string): number {
  // A silent site is reported only after `forMs` has already passed, so its alert needs no further delay.
  if (condition.kind === 'site silent') return 0;
  return isMissing(key) ? Math.max(forMs, MISSING_MS_MIN) : forMs;
}

/** Clamps an alert's future timestamps, left over from before mesh time was set back, to the present. */
function withoutFutureTimes(alert: Alert, nowMs: number): Alert {
  const { phase, sinceMs, firedAtMs, unmutedMs, end, flap } = alert;
  const isFuture = (ms = 0): boolean => ms > nowMs + CLOCK_STEP_MS;
  if (phase === 'over' || ![sinceMs, firedAtMs, unmutedMs, end?.atMs, flap?.isDropout && flap.atMs].some(isFuture))
    return alert;
  return {
    ...alert,
    sinceMs: Math.min(sinceMs, nowMs),
    ...(firedAtMs !== undefined && { firedAtMs: Math.min(firedAtMs, nowMs) }),
    ...(unmutedMs !== undefined && { unmutedMs: Math.min(unmutedMs, nowMs) }),
    ...(flap?.isDropout && { flap: { ...flap, atMs: Math.min(flap.atMs, nowMs) } }),
    ...(end !== undefined && { end: { ...end, atMs: Math.min(end.atMs, nowMs) } }),
  };
}

/**
 * How long a condition has held, excluding a forward clock step. A `silent` (no data) condition needs no correction, since
 * devices' last-seen times move with the step.
 */
function heldMs({ condition }: Rule, sinceMs: number, atMs: number, step: ClockStep | undefined): number {
  if (step === undefined || step.byMs < 0 || condition.kind === 'silent') return atMs - sinceMs;
  const marginMs = CLOCK_STEP_MS / 2;
  const isAcross = sinceMs < step.toMs - step.byMs + marginMs && atMs > step.toMs - marginMs;
  return Math.max(0, atMs - sinceMs - (isAcross ? step.byMs : 0));
}

function observe(rule: Rule, known: Alert | undefined, seen: Observation, input: Step): Alert | undefined {
  const { nowMs, clockStep } = input;
  const { level, atMs, value, detail, cause, noData, episode } = seen;
  if (known !== undefined && atMs <= known.lastMs && known.lastMs < nowMs + CLOCK_STEP_MS) return undefined;
  const isBetweenDropouts = known?.flap?.isDropout && known.end?.isGone === false;
  if (known === undefined || known.phase === 'over' || (isBetweenDropouts && !isSensorsFault(noData))) {
    if (level === 'gone' && known?.flap) return { ...known, flap: undefined };
    if (level !== 'breach') return undefined;
    const { sinceMs = rule.condition.kind === 'silent' ? atMs : Math.max(atMs, rule.createdAtMs) } = seen;
    return {
      phase: 'pending',
      sinceMs,
      lastMs: atMs,
      value,
      detail,
      cause,
      noData,
      ...(seen.severity && { severity: seen.severity }),
      ...(episode && { episode }),
      flap: isSensorsFault(noData) ? swung(known?.flap, seen.sinceMs ?? atMs, rule.flapWindowMs) : undefined,
    };
  }
  const { end, ...open } = known;
  if (known.flap && isFarBreach(rule, known.flap, seen))
    return {
      ...open,
      lastMs: atMs,
      value,
      detail,
      cause,
      flap: { ...known.flap, atMs, isInBand: false, holdMs: rule.forMs },
    };
  if (end === undefined && known.flap && crossesLimit(known.flap, level))
    return { ...open, lastMs: atMs, flap: crossed(known.flap, atMs, level) };
  if (level === 'breach') {
    // A connected site's alert has fired again. An earlier acknowledgement does not cover that.
    if (episode && episode !== known.episode)
      return { ...open, lastMs: atMs, detail, severity: seen.severity, episode, ...(known.ack && NOTIFY_AGAIN) };
    // The sensor was replaced by one that lacks a metric which this alert does not name.
    if (
      end === undefined &&
      known.noData &&
      noData?.metrics?.some((metric) => !known.noData?.metrics?.includes(metric))
    )
      return { ...open, lastMs: atMs, noData, ...(known.phase === 'firing' && NOTIFY_AGAIN) };
    // The sensor is back, but its probe has failed. That is news unless it failed earlier in this alert.
    if (end === undefined && !noData && isBackFailed(known, seen)) {
      const isNews = known.phase === 'firing' && known.detail === undefined;
      return { ...open, lastMs: atMs, detail, noData, ...(isNews && NOTIFY_AGAIN) };
    }
    // `skipped` is a bit mask of the recipients that were left out because another rule notified them. If a bit has been cleared, that
    // recipient needs a notification.
    const hasUntold = noData !== undefined && ((known.noData?.skipped ?? 0) & ~(noData.skipped ?? 0)) !== 0;
    const again = { ...open, lastMs: atMs, noData, ...(hasUntold && known.phase === 'firing' && NOTIFY_AGAIN) };
    const isReworded = noData && known.noData && noData.isPartial !== known.noData.isPartial;
    if (end === undefined) return hasUntold || isReworded ? again : undefined;
    const flap = swung(known.flap, seen.sinceMs ?? atMs, rule.flapWindowMs);
    // The first failure of its probe is news, even from a sensor that keeps dropping out.
    if (flap?.isDropout)
      return {
        ...again,
        flap,
        ...(detail !== undefined && { detail, ...(known.detail === undefined && NOTIFY_AGAIN) }),
      };
    if (flap === undefined) return { ...unacknowledged(again, nowMs), flap };
    return { ...again, value, detail, cause, flap: { ...flap, state: flap.state ?? 'due' } };
  }
  // Between dropouts, `band` is a long gap within the sensor's limit, after which the steady day starts again.
  if (isBetweenDropouts && level === 'band') return { ...known, flap: swung(known.flap, atMs) };
  if (end !== undefined && !(known.flap?.windowMs && level === 'gone')) return undefined;
  const isGone = level === 'gone';
  const hasHeld =
    heldMs(rule, known.sinceMs, atMs, clockStep) >= forMsOf(rule, seen.device) &&
    !isGone &&
    !seen.isLate &&
    !known.noData;
  if (known.phase === 'pending' && !hasHeld)
    return { phase: 'over', sinceMs: known.sinceMs, lastMs: atMs, flap: known.flap };
  if (level === 'band') return undefined;
  const flap = isGone ? undefined : swung(known.flap, atMs, rule.flapWindowMs, true);
  // After a long, steady breach, the recovery is reported at once, without the delay that damps flapping.
  const damped: Flap | undefined =
    flap === undefined || flap.state !== undefined
      ? flap
      : isBrief(known.flap, atMs)
        ? { ...flap, state: 'reported' }
        : { ...flap, ...(isSteady(known.flap, atMs - rule.forMs) && { holdMs: 0 }) };
  // A probe's failure that ended before it was notified must not mute the all-clear of its dropouts.
  const unsent = known.flap?.isDropout && known.isMuted && { isMuted: false, detail: undefined };
  return {
    ...open,
    ...unsent,
    lastMs: atMs,
    end: { atMs, value, isGone, ...(isGone && { reason: seen.reason }) },
    flap: damped,
  };
}

function fire(rule: Rule, alerts: Map<string, Alert>, input: Step): Member[] {
  const { nowMs, isSettled, clockStep } = input;
  const isDue = ({ end, sinceMs, lastMs, noData }: Alert, forMs: number): boolean => {
    if (noData === undefined)
      return end !== undefined || forMs === 0 || (isSettled && heldMs(rule, sinceMs, nowMs, clockStep) >= forMs);
    return isSettled && Math.abs(nowMs - lastMs) >= (isEdited(noData) ? EDIT_MS : MISSING_MS_MIN);
  };
  const due = [...alerts].filter(([key, alert]) => alert.phase === 'pending' && isDue(alert, forMsOf(rule, key)));
  // When one alert about a device's change of location is due, fires all pending ones, so that a series of moves is reported together.
  if (due.some(([, { noData }]) => noData?.cause === 'moved'))
    for (const [key, alert] of alerts)
      if (alert.phase === 'pending' && alert.noData?.cause === 'moved' && !isDue(alert, 0)) due.push([key, alert]);
  return due.map(([key, alert]) => {
    const isMuted = isSilenced(rule, key, nowMs);
    const firedAtMs = Math.min(nowMs, alert.end === undefined ? nowMs : alert.sinceMs + forMsOf(rule, key));
    const firing: Alert = { ...alert, phase: 'firing', firedAtMs, isMuted };
    // Marks the alert as flapping only if the time it needs to settle (`holdMs`) is well above the rule's minimum breach duration
    // (`forMs`). That minimum already suppresses faster flapping.
    const flap = alert.flap && !alert.end ? notified(alert.flap) : alert.flap;
    if (flap && (flap.isDropout || flap.holdMs > 2 * forMsOf(rule, key))) firing.flap = { ...flap, state: 'reported' };
    // Nobody has heard that a muted alert is damped, and a breach far past its limit is more than flapping.
    if (firing.flap?.windowMs && (isMuted || isFarBreach(rule, firing.flap, { ...alert, level: 'breach' })))
      firing.flap = undefined;
    else if (firing.flap && isLongSilent([key, firing], input, RETURN_MS.max))
      firing.flap.remindedOfMs = firing.flap.atMs;
    return set(alerts, key, firing);
  });
}

function unmute(rule: Rule, alerts: Map<string, Alert>, nowMs: number): Member[] {
  // Clears the acknowledgement, since one given during a silence (a freezer's defrost, say) does not cover a breach that outlasts it.
  return [...alerts]
    .filter(([key, { isMuted, end }]) => isMuted && end === undefined && !isSilenced(rule, key, nowMs))
    .map(([key, alert]) =>
      set(alerts, key, { ...alert, isMuted: false, ack: undefined, unmutedMs: Math.floor(nowMs) }),
    );
}

/** Ends an acknowledgement. Reminders and escalations then start over. */
function unacknowledged(alert: Alert, nowMs: number): Alert {
  if (alert.ack === undefined) return alert;
  return { ...alert, ack: undefined, unmutedMs: Math.floor(nowMs), reminders: undefined, escalatedHash: undefined };
}

/** An acknowledgement dated in the future expires too, as its clock was wrong. */
function expireAcks(rule: Rule, alerts: Map<string, Alert>, { nowMs, isSettled }: Step): Member[] {
  const hasExpired = ([key, { ack, end }]: Member): boolean => {
    if (ack?.untilMs === undefined || end !== undefined || isSilenced(rule, key, nowMs)) return false;
    return nowMs >= ack.untilMs || ack.atMs > nowMs + CLOCK_STEP_MS;
  };
  const expired = isSettled ? [...alerts].filter(hasExpired) : [];
  return expired.map(([key, alert]) => set(alerts, key, unacknowledged(alert, nowMs)));
}

const remindsEveryMs = (rule: Rule): number => repeatMsOf({ repeatMs: rule.repeatMs, severity: severityOf(rule) });

/**
 * How many reminders are due after a wait, and the wait of the last. A dead sensor may take weeks to replace, so by default its
 * reminders come after 1, 2, 4, 8 days and so on, and a muted dropout has none.
 */
function reminderOf(rule: Rule, [key, { flap }]: Member, waitedMs: number): [count: number, afterMs: number] {
  const everyMs = remindsEveryMs(rule);
  if (everyMs === 0) return [0, 0];
  if (rule.repeatMs || !isMissing(key)) return [Math.floor(waitedMs / everyMs), waitedMs - (waitedMs % everyMs)];
  if (waitedMs < DAY_MS || (flap?.isDropout && flap.remindedOfMs !== flap.atMs)) return [0, 0];
  const doublings = Math.floor(Math.log2(waitedMs / DAY_MS));
  return [doublings + 1, 2 ** doublings * DAY_MS];
}

/** Returns the escalations and reminders of unacknowledged alerts. Reminders that were missed in an outage count as one. */
function followUp(rule: Rule, alerts: Map<string, Alert>, { nowMs, isSettled, clockStep }: Step): Changes['followUps'] {
  const { escalations = [] } = rule;
  if (!isSettled || (!remindsEveryMs(rule) && escalations.length === 0)) return [];
  const hashUpTo = (ms: number): number => fnv1a(contactsOf({ escalations }, ms).sort().join());
  return [...alerts].flatMap(([key, previous]) => {
    const { phase, end, ack, flap, unmutedMs, firedAtMs = nowMs, escalatedMs = 0 } = previous;
    if (phase !== 'firing' || end !== undefined || ack !== undefined || isSilenced(rule, key, nowMs)) return [];
    if (isUnconfirmed(flap, rule.forMs, nowMs)) return [];
    const waitedMs = heldMs(rule, unmutedMs ?? firedAtMs, nowMs, clockStep);
    // If a user has edited the escalation steps that already ran, the escalation starts over.
    const doneMs = escalatedMs > 0 && previous.escalatedHash === hashUpTo(escalatedMs) ? escalatedMs : 0;
    const steps = escalations.filter(({ afterMs }) => doneMs < afterMs && afterMs <= waitedMs);
    const [reminder, remindedMs] = reminderOf(rule, [key, previous], waitedMs);
    const [isReminder, isEscalation] = [reminder > 0 && reminder !== previous.reminders, steps.length > 0];
    if (!isReminder && !isEscalation) return [];
    const afterMs = isEscalation ? Math.max(...steps.map((each) => each.afterMs)) : remindedMs;
    const escalatedTo = [...new Set(steps.map(({ contact }) => contact))];
    const member = set(alerts, key, {
      ...previous,
      ...(isEscalation && { escalatedMs: afterMs, escalatedHash: hashUpTo(afterMs) }),
      ...(isReminder && { reminders: reminder }),
    });
    const followUp = { afterMs, ...(isEscalation && { escalatedTo }), ...(isReminder && { reminder }) };
    return { member, followUp, previous };
  });
}

function noteFlapping(rule: Rule, alerts: Map<string, Alert>, { nowMs }: Step): Changes['flapping'] {
  return [...alerts].flatMap(([key, previous]) => {
    const { phase, flap, end } = previous;
    if (phase !== 'firing' || flap?.state === undefined || flap.isDropout) return [];
    const isOver = flap.state === 'reported';
    if (isOver && (end !== undefined || flap.isInBand || !isSteady(flap, nowMs))) return [];
    if (isOver && isUnconfirmed(flap, rule.forMs, nowMs)) return [];
    if (!previous.isMuted && isSilenced(rule, key, nowMs)) return [];
    // An acknowledgement from before the last recovery does not cover this breach.
    const settled = isOver && (previous.ack?.atMs ?? 0) < flap.atMs ? unacknowledged(previous, nowMs) : previous;
    alerts.set(key, { ...settled, flap: { ...flap, state: isOver ? undefined : 'reported' } });
    return { key, isOver, sinceMs: flap.atMs, previous };
  });
}

/** Whether a dropout will be long enough to notify in `aheadMs`, without the site's own downtime. */
function isLongSilent([key, { flap }]: Member, { nowMs, sensorOf }: Step, aheadMs = 0): boolean {
  if (flap === undefined || !isLongDropout(flap, nowMs - flap.atMs + aheadMs)) return false;
  return isLongDropout(flap, (sensorOf?.(key)?.ageMs(flap.atMs) ?? Infinity) + aheadMs);
}

/** Includes the sensors that fell silent soon after the one that is due. */
function noteLongDropouts(rule: Rule, alerts: Map<string, Alert>, input: Step): Changes['longSilent'] {
  const members = [...alerts].filter(
    ([key, alert]) =>
      alert.phase === 'firing' &&
      !alert.end &&
      isLongSilent([key, alert], input, RETURN_MS.max) &&
      !isSilenced(rule, key, input.nowMs),
  );
  const due = members.find((member) => isLongSilent(member, input));
  const resumed = { unmutedMs: Math.floor(input.nowMs), reminders: undefined };
  for (const [key, alert] of due ? members : [])
    alerts.set(key, { ...alert, ...resumed, flap: { ...alert.flap!, remindedOfMs: silentSinceMs(alert) } });
  return due && { members, sinceMs: silentSinceMs(due[1]) };
}

function resolve(rule: Rule, alerts: Map<string, Alert>, input: Step): Member[] {
  const { nowMs, sensorOf, othersOf, locationOf } = input;
  /** What to remember of an ended alert, in case it fires again soon. */
  const flapAfter = (key: string, { lastMs, flap, end, noData, isMuted }: Alert): Flap | undefined => {
    if (end?.isGone || ((isMuted || firing.length > DROPOUTS_MAX) && isMissing(key))) return undefined;
    if (isMissing(key)) return isAboutDevices(rule.condition) && isSensorsFault(noData) ? dropoutAt(lastMs) : undefined;
    if (rule.flapWindowMs === undefined) return undefined;
    // After a breach that was confirmed, the next one starts undamped.
    const windowMs =
      isMuted || (flap?.holdMs === 0 && flap.windowMs)
        ? undefined
        : flapWindowOf(rule.flapWindowMs, rule.forMs, sensorOf?.(key)?.intervalMs);
    return { atMs: lastMs, swingMs: flap?.swingMs ?? 0, holdMs: 0, windowMs };
  };
  const firing = [...alerts].filter(([, { phase }]) => phase === 'firing');
  const missing = [...alerts].flatMap(([key, { phase, end }]) =>
    phase !== 'over' && !end && isMissing(key) ? subjectOf(key) : [],
  );
  const failed = Map.groupBy(missing, ({ device }) => device);
  const isEnded = ([key, { end, flap }]: Member): boolean => {
    if (end === undefined || !isSteady(flap, nowMs)) return false;
    if (!flap?.windowMs || flap.holdMs === 0) return true;
    // The sensor may have died or failed during a long wait, so only a sound reading can end that.
    const { device, metric } = subjectOf(key);
    const hasFailed = failed.get(device)?.some((each) => metric === undefined || each.metric === metric);
    return !hasFailed && isSteady(flap, Math.max(flap.atMs, sensorOf?.(key)?.seenMs ?? nowMs));
  };
  // An outage is over in a location once the sensors that fell silent together there are back.
  const outageOf = ([key, { noData, firedAtMs, isMuted }]: Member): string =>
    noData && !isEdited(noData) ? `${firedAtMs} ${isMuted} ${locationOf?.(key)}` : '';
  const ended = [...Map.groupBy(firing, outageOf)].flatMap(([outage, members]) => {
    const back = members.filter(isEnded);
    if (outage === '' || back[0] === undefined) return back;
    const [key, alert] = back[0];
    const others = (alert.noData?.incident && othersOf?.(alert.noData.incident)) || [];
    const all = members.concat(others.filter(([other]) => locationOf?.(other) === locationOf?.(key)));
    const isShared = all.some(([other]) => subjectOf(other).device !== subjectOf(key).device);
    return isShared && awaitsOthers(alert, all, isEnded, nowMs) ? [] : back;
  });
  for (const [key, alert] of ended) {
    const last = alert.flap?.isDropout ? { ...alert, lastMs: Math.max(alert.lastMs, alert.flap.atMs) } : alert;
    alerts.set(key, { phase: 'over', sinceMs: alert.sinceMs, lastMs: last.lastMs, flap: flapAfter(key, last) });
  }
  return ended;
}

/** Whether a recovered alert still waits for the others of `all`: for a minute after the last recovery, or longer after an outage. */
export function awaitsOthers(
  { noData, end }: Alert,
  all: Member[],
  isEnded: (member: Member) => boolean,
  nowMs: number,
): boolean {
  const endMs = lastEndMs(all.filter(isEnded));
  const sinceMs = all.reduce((firstMs, [, alert]) => Math.min(firstMs, alert.sinceMs), endMs);
  const returnMs = noData && !isEdited(noData) && end?.isGone === false ? (endMs - sinceMs) / 3 : 0;
  return !all.every(isEnded) && Math.abs(nowMs - endMs) < Math.max(RETURN_MS.min, Math.min(returnMs, RETURN_MS.max));
}

export function lastEndMs(members: readonly Member[]): number {
  // Dropouts are over once the steady day is.
  const endMs = ({ flap, end }: Alert): number => (flap?.isDropout ? flap.atMs + flap.holdMs : (end?.atMs ?? 0));
  return members.reduce((last, [, alert]) => Math.max(last, endMs(alert), alert.firedAtMs ?? 0), 0);
}

function set(alerts: Map<string, Alert>, key: string, alert: Alert): Member {
  alerts.set(key, alert);
  return [key, alert];
}
