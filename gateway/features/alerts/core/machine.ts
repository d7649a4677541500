import type { AlertAck } from '../../../../core/protocol/alerts/alert-rules.ts';
import { fnv1a } from '../../../../core/protocol/index.ts';
import type { ClockStep } from '../../../../core/time/index.ts';
import type { Level } from './comparison.ts';
import { type Cause, type NoDataCause, SEE_BREACHES } from './facts.ts';
import {
  crossesLimit,
  dropoutAt,
  type Flap,
  flapWindowOf,
  isFarBreach,
  isLongDropout,
  isSteady,
  isUnconfirmed,
  silentSinceMs,
  swung,
} from './flapping.ts';
import { type Rule as AlertRule, CLOCK_STEP_MS, contactsOf, isAboutDevices } from './rule.ts';
import { isSilenced, type Silences } from './silences.ts';
import { subjectOf } from './subject.ts';

/*
 * The alerts of one rule, as a pure state machine. Each device goes through
 *
 *     pending --(held for `forMs`)--> firing --(clear)--> resolved
 *
 * Observations only mark alerts; `fire` and `resolve` make the transitions.
 * Devices that fire together form a group with one notification.
 */

type Rule = Pick<AlertRule, 'condition' | 'forMs' | 'createdAtMs' | 'flapWindowMs' | 'repeatMs' | 'escalations'> &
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
  /** For the cause `replaced`: the rule's metrics that the old sensor reported, and the new one does not. */
  metrics?: string[];
}

/** A change in whether a device or node breaches a rule's condition. */
export interface Observation {
  /** The alert's key; see `subjectOf`. */
  device: string;
  /** `gone`: the device was removed, or for the reason in `detail`, the rule no longer applies. */
  level: Level | 'gone';
  atMs: number;
  value?: number | undefined;
  /** Replaces the default wording in the notification. With `gone`, it is one of ENDS. */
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
  /** The firing notification is still owed: a silence withheld it, or NOTIFY_AGAIN asked for another. */
  isMuted?: boolean;
  /** Identifies the group of alerts that fired together: its firing time, negated if the group was muted. */
  group?: number | undefined;
  /** Set when the device has recovered or was removed, until the `resolved` transition reports that. */
  end?: Pick<Observation, 'atMs' | 'value' | 'detail'> & { isGone: boolean };
  /** Tracks whether the alert is flapping, that is, alternating between breach and recovery. Present after a recent recovery. */
  flap?: Flap | undefined;
  /**
   * When notifications resumed after a silence or an acknowledgement ended; reminders and escalations are timed from it. This field and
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
  isJoin?: true;
  /** Set if this reports that the alert began to flap at `sinceMs` or, with `isOver`, that it has breached steadily since `sinceMs`. */
  flapping?: { isOver: boolean; sinceMs: number };
}

/** `afterMs` is how long the alert had to be unacknowledged. */
type FollowUp = { afterMs: number; escalatedTo?: string[]; reminder?: number };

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
}

type Member = [device: string, alert: Alert];

export const ALERTS_PER_RULE_MAX = 10_000;
/**
 * Limit on `resolved` transitions per state machine step, so that the step fits in one KV transaction. The rest wait for the next
 * step.
 */
const TRANSITIONS_MAX = 25;
const GROUP_MIN = { noData: 2, silent: 3, other: 10 };
/** For this long, devices that fire late still join an alert group, and a group waits for further recoveries before it notifies. */
const GROUP_WINDOW_MS = 60_000;
/** Sensors return from an outage at their own pace, so their group waits for a third of the outage's length, up to this long. */
const RETURN_MS_MAX = 7_200_000;
/** A larger outage is not remembered as its sensors' dropouts, since their state might not fit in one KV transaction. */
const DROPOUTS_MAX = 500;
const OVER_KEPT_MS = 300_000;
const FLAP_NOTICES_MAX = 4;
const FOLLOW_UPS_MAX = 10;
/** How long a metric must at least be missing before its alert fires, so that a single failed sensor reading raises no alert. */
const MISSING_MS_MIN = 20_000;

/** The delay of a no-data alert that a user's edit can cause. A user who moves a device has this long to update its rule to match. */
const EDIT_MS = 60_000;
/** Makes `remind` drop a firing alert's acknowledgement and notify again, as soon as no silence covers the alert. */
const NOTIFY_AGAIN = { isMuted: true };

/**
 * Applies observations and elapsed time to a rule's alerts. Unchanged alerts keep their object identity. `untracked` lists the observations
 * for which no alert was created, for example because the rule already has ALERTS_PER_RULE_MAX alerts.
 */
export function step(
  rule: Rule,
  before: Alerts,
  input: Step,
): { alerts: Alerts; transitions: Transition[]; untracked: Observation[] } {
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
  const { nowMs } = input;
  const fired = [
    ...fire(rule, alerts, input, false),
    ...fire(rule, alerts, input, true),
    ...remind(rule, alerts, nowMs),
    ...expireAcks(rule, alerts, input),
    ...followUp(rule, alerts, input),
  ];
  return {
    alerts,
    transitions: [...fired, ...noteFlapping(rule, alerts, input), ...resolve(rule, alerts, input)],
    untracked,
  };
}

const isEdited = ({ cause }: NoData): boolean => ['moved', 'replaced', 'absent', 'unmatched'].includes(cause);

/** False if the data is missing because of a user's edit, or a fault of Lattice itself. */
export const isSensorsFault = (noData: NoData | undefined): boolean =>
  noData === undefined || !(isEdited(noData) || noData.cause === 'broker' || noData.cause === 'stalled');

/** Whether a breach reports the failed probe of a sensor whose alert says that it sends nothing. */
export const isBackFailed = (alert: Alert | undefined, { detail }: Observation): boolean =>
  detail !== undefined && alert?.noData !== undefined && !isEdited(alert.noData) && alert.noData.cause !== 'late';

function isMissing(key: string): boolean {
  return subjectOf(key).isMissing === true;
}

function forMsOf({ forMs, condition }: Rule, key: string): number {
  // A silent site is reported only after `forMs` has already passed, so its alert needs no further delay.
  if (condition.kind === 'site silent') return 0;
  return isMissing(key) ? Math.max(forMs, MISSING_MS_MIN) : forMs;
}

/** Clamps an alert's future timestamps, left over from before mesh time was set back, to the present. */
function withoutFutureTimes(alert: Alert, nowMs: number): Alert {
  const { phase, sinceMs, firedAtMs, unmutedMs, group, end, flap } = alert;
  const isFuture = (ms = 0): boolean => Math.abs(ms) > nowMs + CLOCK_STEP_MS;
  if (
    phase === 'over' ||
    ![sinceMs, firedAtMs, unmutedMs, group, end?.atMs, flap?.isDropout && flap.atMs].some(isFuture)
  )
    return alert;
  return {
    ...alert,
    sinceMs: Math.min(sinceMs, nowMs),
    ...(firedAtMs !== undefined && { firedAtMs: Math.min(firedAtMs, nowMs) }),
    ...(unmutedMs !== undefined && { unmutedMs: Math.min(unmutedMs, nowMs) }),
    // Backdates the alert's group beyond GROUP_WINDOW_MS, so that no new alert joins it.
    ...(group !== undefined && isFuture(group) && { group: Math.sign(group) * (nowMs - GROUP_WINDOW_MS - 1) }),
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
  const { level, atMs, value, cause, noData, episode } = seen;
  // Stores a breach's facts without their text, since a rule's alerts must fit in the KV store.
  const detail = cause?.breaches ? SEE_BREACHES : seen.detail;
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
    return { ...open, lastMs: atMs, flap: { ...known.flap, atMs, isInBand: level === 'band' } };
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
  const damped =
    flap && flap.state === undefined && isSteady(known.flap, atMs - rule.forMs) ? { ...flap, holdMs: 0 } : flap;
  // A probe's failure that ended before it was notified must not mute the all-clear of its dropouts.
  const unsent = known.flap?.isDropout && known.isMuted && { isMuted: false, detail: undefined };
  return { ...open, ...unsent, lastMs: atMs, end: { atMs, value, isGone, ...(isGone && { detail }) }, flap: damped };
}

/**
 * Fires the pending alerts that are due: those about missing data if `ofMissing`, otherwise the rest. The two kinds fire separately because
 * alerts that fire together may share one notification, whose text can describe only one kind.
 */
function fire(rule: Rule, alerts: Map<string, Alert>, input: Step, ofMissing: boolean): Transition[] {
  const { nowMs, isSettled, clockStep } = input;
  const isDue = ({ end, sinceMs, lastMs, noData }: Alert, forMs: number): boolean => {
    if (noData === undefined)
      return end !== undefined || forMs === 0 || (isSettled && heldMs(rule, sinceMs, nowMs, clockStep) >= forMs);
    return isSettled && Math.abs(nowMs - lastMs) >= (isEdited(noData) ? EDIT_MS : MISSING_MS_MIN);
  };
  const due = [...alerts].filter(
    ([key, alert]) => alert.phase === 'pending' && isMissing(key) === ofMissing && isDue(alert, forMsOf(rule, key)),
  );
  if (due.length === 0) return [];
  // When one alert about a device's change of location is due, fires all pending ones, so that a series of moves is reported together.
  if (due.some(([, { noData }]) => noData?.cause === 'moved'))
    for (const [key, alert] of alerts)
      if (alert.phase === 'pending' && alert.noData?.cause === 'moved' && !isDue(alert, 0)) due.push([key, alert]);
  const groups = new Set(
    [...alerts].flatMap(([key, { group, isMuted }]) => (isMuted || isMissing(key) !== ofMissing ? [] : (group ?? []))),
  );
  const slackMs = ['silent', 'site silent'].includes(rule.condition.kind) ? 0 : GROUP_WINDOW_MS;
  const fresh: Member[] = [];
  for (const [device, alert] of due) {
    const isMuted = isSilenced(rule, device, nowMs);
    // An alert that joins an earlier group gets no notification of its own. No-data alerts and connected sites' alerts may be unrelated to
    // the group, so they never join one.
    const group =
      isMuted || alert.noData || rule.condition.kind === 'site alert'
        ? undefined
        : [...groups].find((firedAtMs) => alert.sinceMs <= firedAtMs + slackMs);
    const firedAtMs = Math.min(nowMs, alert.end === undefined ? nowMs : alert.sinceMs + forMsOf(rule, device));
    const firing: Alert = { ...alert, phase: 'firing', firedAtMs, isMuted, group };
    // Marks the alert as flapping only if the time it needs to settle (`holdMs`) is well above the rule's minimum breach duration
    // (`forMs`). That minimum already suppresses faster flapping.
    if (alert.flap && (alert.flap.isDropout || alert.flap.holdMs > 2 * forMsOf(rule, device)))
      firing.flap = { ...alert.flap, state: 'reported' };
    // Nobody has heard that a muted or joining alert is damped, and a breach far past its limit is more than flapping.
    if (
      firing.flap?.windowMs &&
      (isMuted || group !== undefined || isFarBreach(rule, firing.flap, { ...alert, level: 'breach' }))
    )
      firing.flap = undefined;
    else if (firing.flap && isLongSilent([device, firing], input)) firing.flap.remindedOfMs = firing.flap.atMs;
    alerts.set(device, firing);
    if (group === undefined) fresh.push([device, firing]);
  }
  return [...Map.groupBy(fresh, ([, alert]) => alert.isMuted).values()].flatMap((members) =>
    announce(rule, alerts, members, nowMs),
  );
}

/** Builds `isJoin` transitions for the alerts that `step` added to groups that had already fired. `step` itself emits none for them. */
export function joins(before: Alerts, { alerts, transitions }: ReturnType<typeof step>, nowMs: number): Transition[] {
  const announced = new Set(transitions.flatMap((each) => (each.isReminder ? [] : each.members.map(([key]) => key))));
  const joined = [...alerts].filter(
    ([key, { group }]) => group !== undefined && before.get(key)?.phase !== 'firing' && !announced.has(key),
  );
  return [...Map.groupBy(joined, ([key]) => isMissing(key)).values()].map((alike) => ({
    ...transition('firing', nowMs, alike),
    isGroup: alike.length > 1,
    isReminder: true,
    isJoin: true,
  }));
}

/** Returns notifications for the alerts that are still firing when their silence ends. */
function remind(rule: Rule, alerts: Map<string, Alert>, nowMs: number): Transition[] {
  const members: Member[] = [];
  for (const [device, alert] of alerts) {
    if (!alert.isMuted || alert.end !== undefined || isSilenced(rule, device, nowMs)) continue;
    // Clears the acknowledgement, since one given during a silence (a freezer's defrost, say) does not cover a breach that outlasts it.
    const unmuted = { ...alert, isMuted: false, group: undefined, ack: undefined, unmutedMs: Math.floor(nowMs) };
    alerts.set(device, unmuted);
    members.push([device, unmuted]);
  }
  return [...Map.groupBy(members, ([key]) => isMissing(key)).values()]
    .flatMap((alike) => announce(rule, alerts, alike, nowMs))
    .map((each) => ({ ...each, atMs: nowMs, isReminder: true }));
}

/** Ends an acknowledgement. Reminders and escalations then start over. */
function unacknowledged(alert: Alert, nowMs: number): Alert {
  if (alert.ack === undefined) return alert;
  return { ...alert, ack: undefined, unmutedMs: Math.floor(nowMs), reminders: undefined, escalatedHash: undefined };
}

/** Reports the alerts whose acknowledgement has expired. An acknowledgement dated in the future expires too, as its clock was wrong. */
function expireAcks(rule: Rule, alerts: Map<string, Alert>, { nowMs, isSettled }: Step): Transition[] {
  const members: Member[] = [];
  for (const [key, alert] of isSettled ? alerts : []) {
    const { ack, end } = alert;
    if (ack?.untilMs === undefined || end !== undefined || isSilenced(rule, key, nowMs)) continue;
    if (nowMs >= ack.untilMs || ack.atMs > nowMs + CLOCK_STEP_MS) members.push([key, unacknowledged(alert, nowMs)]);
  }
  for (const member of members) alerts.set(...member);
  return [...Map.groupBy(members, ([key]) => isMissing(key)).values()].map((alike) => ({
    ...transition('firing', nowMs, alike),
    isGroup: alike.length > 1,
    isReminder: true,
    hasAckExpired: true,
  }));
}

/** Returns the escalations and reminders of unacknowledged alerts. Reminders that were missed in an outage count as one. */
function followUp(rule: Rule, alerts: Map<string, Alert>, { nowMs, isSettled, clockStep }: Step): Transition[] {
  const { repeatMs, escalations = [] } = rule;
  if (!isSettled || (repeatMs === undefined && escalations.length === 0)) return [];
  const hashUpTo = (ms: number): number => fnv1a(contactsOf({ escalations }, ms).sort().join());
  const due = [...alerts].flatMap(([key, alert]): { member: Member; followUp: FollowUp }[] => {
    const { phase, end, ack, group, unmutedMs, firedAtMs = nowMs, escalatedMs = 0 } = alert;
    if (phase !== 'firing' || end !== undefined || ack !== undefined || isSilenced(rule, key, nowMs)) return [];
    if (isUnconfirmed(alert.flap, rule.forMs, nowMs)) return [];
    const waitedMs = heldMs(rule, unmutedMs ?? group ?? firedAtMs, nowMs, clockStep);
    // If a user has edited the escalation steps that already ran, the escalation starts over.
    const doneMs = escalatedMs > 0 && alert.escalatedHash === hashUpTo(escalatedMs) ? escalatedMs : 0;
    const steps = escalations.filter(({ afterMs }) => doneMs < afterMs && afterMs <= waitedMs);
    const reminder = repeatMs === undefined ? 0 : Math.floor(waitedMs / repeatMs);
    const isReminderDue = reminder > 0 && reminder !== alert.reminders;
    if (steps.length > 0) {
      const afterMs = Math.max(...steps.map((each) => each.afterMs));
      const escalatedTo = [...new Set(steps.map(({ contact }) => contact))];
      const escalated = {
        ...alert,
        escalatedMs: afterMs,
        escalatedHash: hashUpTo(afterMs),
        ...(isReminderDue && { reminders: reminder }),
      };
      return [{ member: [key, escalated], followUp: { afterMs, escalatedTo, ...(isReminderDue && { reminder }) } }];
    }
    if (!isReminderDue) return [];
    const afterMs = reminder * (repeatMs as number);
    return [{ member: [key, { ...alert, reminders: reminder }], followUp: { afterMs, reminder } }];
  });
  return [...Map.groupBy(due, ({ member, followUp }) => JSON.stringify([isMissing(member[0]), followUp])).values()]
    .flatMap((alike) =>
      alike.length <
      groupMin(
        rule,
        alike.map(({ member }) => member),
      )
        ? alike.map((one) => [one])
        : [alike],
    )
    .slice(0, FOLLOW_UPS_MAX)
    .map((part) => {
      const [members, followUp] = [part.map(({ member }) => member), part[0]?.followUp as FollowUp];
      for (const member of members) alerts.set(...member);
      return { ...transition('firing', nowMs, members), isGroup: part.length > 1, isReminder: true, followUp };
    });
}

/** Reports the alerts that have begun to flap, and those whose flapping has ended in a steady breach. */
function noteFlapping(rule: Rule, alerts: Map<string, Alert>, input: Step): Transition[] {
  const [{ nowMs }, transitions] = [input, noteLongDropouts(rule, alerts, input)];
  for (const [key, alert] of alerts) {
    const { phase, flap, end, group } = alert;
    if (phase !== 'firing' || flap?.state === undefined || flap.isDropout || transitions.length >= FLAP_NOTICES_MAX)
      continue;
    const isOver = flap.state === 'reported';
    if (isOver && (end !== undefined || flap.isInBand || !isSteady(flap, nowMs))) continue;
    if (!alert.isMuted && isSilenced(rule, key, nowMs)) continue;
    // An acknowledgement from before the last recovery does not cover this breach.
    const settled = isOver && (alert.ack?.atMs ?? 0) < flap.atMs ? unacknowledged(alert, nowMs) : alert;
    alerts.set(key, { ...settled, flap: { ...flap, state: isOver ? undefined : 'reported' } });
    // Sends no flapping notice for an alert that fired as part of a group, since grouping exists to avoid one notification per device.
    if (group === undefined)
      transitions.push({ ...transition('firing', nowMs, [[key, alert]]), flapping: { isOver, sinceMs: flap.atMs } });
  }
  return transitions;
}

/** Whether a dropout will be long enough to notify in `aheadMs`, without the site's own downtime. */
function isLongSilent([key, { flap }]: Member, { nowMs, sensorOf }: Step, aheadMs = 0): boolean {
  if (flap === undefined || !isLongDropout(flap, nowMs - flap.atMs + aheadMs)) return false;
  return isLongDropout(flap, (sensorOf?.(key)?.ageMs(flap.atMs) ?? Infinity) + aheadMs);
}

/** Reports the sensors that kept dropping out, and have now been silent for a day. Those that fell silent soon after them are included. */
function noteLongDropouts(rule: Rule, alerts: Map<string, Alert>, input: Step): Transition[] {
  const { nowMs } = input;
  const members = [...alerts].filter(
    ([key, alert]) =>
      alert.phase === 'firing' &&
      !alert.end &&
      isLongSilent([key, alert], input, RETURN_MS_MAX) &&
      !isSilenced(rule, key, nowMs),
  );
  const due = members.find((member) => isLongSilent(member, input));
  if (due === undefined) return [];
  for (const [key, alert] of members)
    alerts.set(key, { ...alert, flap: { ...alert.flap!, remindedOfMs: silentSinceMs(alert) } });
  const flapping = { isOver: true, sinceMs: silentSinceMs(due[1]) };
  return [{ ...transition('firing', nowMs, members), isGroup: members.length > 1, flapping }];
}

function announce(rule: Rule, alerts: Map<string, Alert>, members: Member[], nowMs: number): Transition[] {
  if (members.length < groupMin(rule, members))
    return members.map((one) => {
      const { firedAtMs = nowMs, flap } = one[1];
      const flapping = flap?.state === 'reported' && { flapping: { isOver: false, sinceMs: flap.atMs } };
      return { ...transition('firing', firedAtMs, [one]), ...flapping };
    });
  // Negates the id of a muted group, so that muted and notified devices that fire in the same step get separate groups.
  const group = members[0]?.[1].isMuted ? -nowMs : nowMs;
  // One message covers the group, so it is damped for hours only if all its sensors keep dropping out.
  const isRepeated = members.every(([, { flap }]) => flap?.isDropout);
  for (const [device, alert] of members)
    alerts.set(device, { ...alert, group, ...(!isRepeated && alert.flap?.windowMs && { flap: undefined }) });
  const flapping = isRepeated && { flapping: { isOver: false, sinceMs: nowMs } };
  return [{ ...transition('firing', nowMs, members), isGroup: true, ...flapping }];
}

function resolve(rule: Rule, alerts: Map<string, Alert>, { nowMs, sensorOf, othersOf }: Step): Transition[] {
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
  const transitions: Transition[] = [];
  const close = (members: Member[], more: Partial<Transition> = {}): void => {
    if (transitions.length >= TRANSITIONS_MAX) return;
    transitions.push({ ...transition('resolved', lastEndMs(members), members), ...more });
    for (const [key, alert] of members) {
      const ended = alert.flap?.isDropout ? { ...alert, lastMs: Math.max(alert.lastMs, alert.flap.atMs) } : alert;
      alerts.set(key, { phase: 'over', sinceMs: alert.sinceMs, lastMs: ended.lastMs, flap: flapAfter(key, ended) });
    }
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
  /** Whether the recoveries wait for those of the alerts that fired with them. */
  const mustWait = (members: Member[], { noData, end }: Alert): boolean => {
    const all = [...members, ...((noData?.incident && othersOf?.(noData.incident)) || [])];
    const endMs = lastEndMs(all.filter(isEnded));
    const sinceMs = all.reduce((firstMs, [, alert]) => Math.min(firstMs, alert.sinceMs), endMs);
    const returnMs = noData && !isEdited(noData) && end?.isGone === false ? (endMs - sinceMs) / 3 : 0;
    const waitMs = Math.max(GROUP_WINDOW_MS, Math.min(returnMs, RETURN_MS_MAX));
    return !all.every(isEnded) && Math.abs(nowMs - endMs) < waitMs;
  };
  for (const members of Map.groupBy(firing, ([key, { group }]) => `${group} ${isMissing(key)}`).values()) {
    const ended = members.filter(isEnded);
    if (ended[0]?.[1].group === undefined) {
      for (const one of ended) if (!mustWait([one], one[1])) close([one]);
    } else if (!mustWait(members, ended[0][1])) {
      // Reports devices that the rule no longer covers (`isGone`) separately, so that they are not listed as recovered.
      const kinds = Map.groupBy(ended, ([, { end }]) => end?.isGone === true);
      for (const kind of kinds.values()) close(kind, { isGroup: true, remaining: members.length - ended.length });
    }
  }
  return transitions;
}

/** Resolves the alerts of a removed or changed rule, for the history. Beyond a limit, the rest share one transition. */
export function endAll(alerts: Alerts, nowMs: number): Transition[] {
  const firing = [...alerts].filter(([, { phase }]) => phase === 'firing');
  const single = firing.filter(([, { group }]) => group === undefined).slice(0, TRANSITIONS_MAX);
  const rest = firing.filter((member) => !single.includes(member));
  return [
    ...single.map((one) => transition('resolved', nowMs, [one])),
    ...(rest.length === 0 ? [] : [{ ...transition('resolved', nowMs, rest), isGroup: true }]),
  ];
}

function groupMin({ condition }: Rule, members: Member[]): number {
  const isOutage = isAboutDevices(condition) && members.every(([, { noData }]) => noData && !isEdited(noData));
  if (isOutage && new Set(members.map(([key]) => subjectOf(key).device)).size > 1) return GROUP_MIN.noData;
  return condition.kind === 'silent' || members.every(([, { noData }]) => noData) ? GROUP_MIN.silent : GROUP_MIN.other;
}

function lastEndMs(members: readonly Member[]): number {
  // Dropouts are over once the steady day is.
  const endMs = ({ flap, end }: Alert): number => (flap?.isDropout ? flap.atMs + flap.holdMs : (end?.atMs ?? 0));
  return members.reduce((last, [, alert]) => Math.max(last, endMs(alert), alert.firedAtMs ?? 0), 0);
}

export function transition(state: Transition['state'], atMs: number, members: Member[]): Transition {
  const isMuted = members.every(([, alert]) => alert.isMuted);
  return { state, atMs, members, isGroup: false, remaining: 0, isSilenced: isMuted, isReminder: false };
}
