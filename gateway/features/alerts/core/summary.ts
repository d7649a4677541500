import { ALERT_SEVERITIES } from '../../../../core/protocol/alerts/alert-selection.ts';
import type { DeviceLabel } from '../../../../core/protocol/index.ts';
import type { Facts, Notification } from '../../notifications/facts.ts';
import { silentSinceMs } from './flapping.ts';
import type { Alert } from './machine.ts';
import { conditionFor, readsAttributes, whenFor } from './own-limits.ts';
import { ANY_METRIC } from './replacement.ts';
import { isAboutDevices, isAboutSites, type Rule } from './rule.ts';
import type { FactSource } from './selector.ts';
import { LISTED_MAX, type Subject, sentenceOf, storedWords } from './sentences.ts';
import { subjectOf } from './subject.ts';
import { type Check, isBatteryLow, type Threshold } from './threshold.ts';
import type { Transition } from './transitions.ts';
import { breachedValues, type FieldTexts, metricLabel, unitOf, valuesOf } from './wording.ts';

/* Turns an alert's change of state into a notification with facts. */

const DEVICES_MAX = 20;

type Described = Pick<Rule, 'name' | 'when' | 'condition'>;

export interface Names extends Partial<Pick<FactSource, 'factsOf'>> {
  labelOf(device: string): DeviceLabel | undefined;
  entryOf(device: string): FieldTexts;
  /** The bridge or receiver that publishes a device's readings, if any. */
  bridgeOf?(device: string): string | undefined;
}

/** Gives a notification these facts, and the `summary` that states them. */
export function withFacts(sent: Subject, facts: Facts, names?: Pick<Names, 'labelOf'>): Notification {
  const labelOf = (device: string): DeviceLabel | undefined =>
    device === sent.device && sent.label !== undefined ? sent : names?.labelOf(device);
  return { ...sent, summary: sentenceOf(sent, facts, storedWords(facts.when ?? sent.when, labelOf)) ?? '', facts };
}

/** Pass `reason` if the alert ended without a recovery, as when its rule was removed; it replaces the recovery text. */
export function notificationOf(
  rule: Described,
  transition: Transition,
  { id, site, reason, names }: { id: string; site: string; reason?: string | undefined; names: Names },
): Notification {
  const { condition } = rule;
  const { state, atMs, members, isGroup, flapping, followUp, ack } = transition;
  const devices = [...new Set(members.map(([key]) => subjectOf(key).device))].sort();
  const [key, alert] = members[0] as [string, Alert];
  const { device, isMissing, metric } = fieldOf(condition, key);
  const value = isGroup ? undefined : state === 'firing' ? alert.value : alert.end?.value;
  const input = condition.kind === 'threshold' && !isMissing ? condition.inputs[0] : undefined;
  const hasField = !isGroup && metric !== undefined;
  const unit = hasField && unitOf(input, metric, names.entryOf(device));
  const severity = ALERT_SEVERITIES.find((level) => members.some(([, each]) => each.severity === level));
  const sent: Subject = {
    id,
    site,
    rule: rule.name,
    when: rule.when,
    state,
    device: isGroup ? 'site' : device,
    count: devices.length,
    devices: devices.slice(0, DEVICES_MAX),
    ...(value !== undefined && { value }),
    ...(!isGroup && isAboutDevices(condition) && names.labelOf(device)),
    ...(hasField && { metric }),
    ...(unit && { unit }),
    ...(isMissing && { isMissing }),
    ...(transition.occurrence && { isEvent: true }),
    ...(isUnwatched(condition, transition) && { isUnwatched: true }),
    ...(transition.hasAckExpired && { hasAckExpired: true }),
    ...(flapping?.isOver === false && { isFlapping: true }),
    ...(severity && { severity }),
    ...(ack && { ack }),
    ...(followUp?.escalatedTo && { escalatedTo: followUp.escalatedTo }),
    ...(followUp?.reminder && { reminder: followUp.reminder }),
    atMs: Math.floor(atMs),
    sinceMs: Math.floor(members.reduce((first, [, { sinceMs }]) => Math.min(first, sinceMs), atMs)),
  };
  const about = { noun: nounOf(condition), isGroup };
  if (ack) return withFacts(sent, { kind: 'acknowledged', ...about }, names);
  if (reason !== undefined) {
    const isUnwatched = isMissing || transition.farewellMs !== undefined;
    return withFacts(
      { ...sent, ...(isUnwatched && { isUnwatched }) },
      { kind: 'closed', text: reason, ...about },
      names,
    );
  }
  const isOutage =
    state === 'firing' && isAboutDevices(condition) && ['unknown', 'offline'].includes(alert.noData?.cause ?? '');
  const isLate = followUp !== undefined || transition.hasAckExpired;
  const facts: Facts = {
    ...(isGroup ? groupFacts(condition, transition, names) : singleFacts(condition, transition, key, alert, names)),
    ...about,
    when: isGroup ? undefined : whenFor(rule, device, names),
    bridge: isOutage ? bridgeOf(devices, names) : undefined,
    flap: isMissing ? dropoutOf(transition) : flapping && (flapping.isOver ? 'settled' : 'begun'),
    waitedMs: followUp?.afterMs,
    ...(isLate && !condition.kind.endsWith('silent') && !isGroup && !isMissing && { isAsFired: true }),
  };
  return withFacts(sent, facts, names);
}

function dropoutOf({ state, flapping, members, isGroup }: Transition): Facts['flap'] {
  if (flapping) return flapping.isOver ? 'long' : isGroup ? 'many' : 'one';
  return state === 'resolved' && members.every(([, { flap }]) => flap?.isDropout) ? 'steady' : undefined;
}

/** The bridge that several devices are all behind, if there is one. */
export function bridgeOf(devices: readonly string[], names: Names): string | undefined {
  const [bridge, ...others] = new Set(devices.map((device) => names.bridgeOf?.(device) ?? device));
  return others.length > 0 || devices.length < 2 ? undefined : bridge;
}

function isUnwatched(condition: Rule['condition'], { state, members }: Transition): boolean {
  if (condition.kind === 'site alert') return state === 'resolved' && members.every(([, { end }]) => end?.isGone);
  const hasLeft = ({ end }: Alert) => end?.isGone && ['removed', 'away', 'unwatched'].includes(end.reason ?? 'removed');
  return state === 'resolved' && isAboutDevices(condition) && members.every(([, alert]) => hasLeft(alert));
}

function nounOf(condition: Rule['condition']): Facts['noun'] {
  if (isAboutSites(condition.kind)) return 'site';
  return isAboutDevices(condition) ? undefined : condition.kind === 'automation fault' ? 'automation' : 'component';
}

function fieldOf(condition: Rule['condition'], key: string): ReturnType<typeof subjectOf> {
  const subject = subjectOf(key);
  const isSole = condition.kind === 'threshold' && condition.isSimple && !subject.isMissing;
  return isSole ? { metric: condition.inputs[0]?.metric as string, ...subject } : subject;
}

function singleFacts(
  condition: Rule['condition'],
  { state, atMs }: Transition,
  key: string,
  alert: Alert,
  names: Names,
): Facts {
  const [{ device, metric }, { detail: text, sinceMs, noData }] = [fieldOf(condition, key), alert];
  const end = alert.end?.isGone ? (alert.end.reason ?? 'removed') : undefined;
  if (condition.kind === 'site alert')
    return noData ? { kind: 'site unwatched', end } : { kind: 'site alert', end, text };
  const cause = condition.kind === 'node down' ? alert.cause : undefined;
  if (end && state === 'resolved') {
    const isOfField = metric !== undefined && end !== 'removed' && end !== 'away' && (!noData || noData.isPartial);
    return { kind: 'ended', end, ...cause, label: isOfField ? metricLabel(metric, names.entryOf(device)) : undefined };
  }
  if (alert.end && alert.flap?.isDropout && state === 'firing' && atMs > (alert.firedAtMs ?? 0))
    return { kind: 'dropping out' };
  if (noData && !noData.isPartial) {
    const { cause, metrics = [] } = noData;
    if (cause === 'unmatched') return { kind: 'unmatched' };
    if (cause === 'unset')
      return { kind: 'uncovered', noData: cause, names: readsAttributes(condition) ? condition.attributes : [] };
    if (cause === 'moved' || cause === 'replaced' || cause === 'unread')
      return {
        kind: 'uncovered',
        noData: noData.isChanged ? 'changed' : cause,
        names: metrics.filter((each) => each !== ANY_METRIC),
      };
    const durationMs = cause === 'absent' ? undefined : Math.max(0, atMs - silentSinceMs(alert));
    return { kind: 'no data', noData: cause, durationMs };
  }
  switch (condition.kind) {
    case 'threshold':
      return thresholdFacts(conditionFor(condition, device, names) ?? condition, state, key, alert, names);
    case 'silent':
      return { kind: 'silent', durationMs: atMs - sinceMs };
    case 'site silent':
      return { kind: 'site silent', durationMs: atMs - sinceMs + Number(text) };
    case 'node down':
      return { kind: device === 'site' ? 'site fault' : 'node down', text, ...cause };
    default:
      return { kind: condition.kind, text, automation: alert.cause?.automation };
  }
}

function thresholdFacts(
  condition: Threshold,
  state: Transition['state'],
  key: string,
  alert: Alert,
  names: Names,
): Facts {
  const [{ checks, inputs, isSimple }, { device, metric, isMissing }] = [condition, fieldOf(condition, key)];
  const [{ value, end, cause }, detail] = [alert, alert.noData ? undefined : alert.detail];
  const entryOf = (name = device): FieldTexts => names.entryOf(name);
  const label = metric === undefined ? undefined : metricLabel(metric, entryOf());
  if (isMissing && label !== undefined) {
    if (detail === 'window') return { kind: 'short window', label };
    const fault = detail === 'stuck' || detail === 'failed' ? detail : detail ? 'unavailable' : 'stopped';
    return { kind: `probe ${fault}`, label };
  }
  const first = checks[0] as Check;
  if (state !== 'firing') {
    if (metric !== undefined && inputs.every(isBatteryLow) && (detail ?? cause?.breaches) !== undefined)
      return { kind: 'battery', label };
    if (metric === undefined || end?.value === undefined) return { kind: 'condition', label };
    const back = valuesOf({ ...first, limit: undefined }, [{ metric, value: end.value }], entryOf);
    return { kind: 'values', label, values: [back] };
  }
  const isImplied = checks.every(({ limit }) => limit !== undefined);
  const quotes = metric !== undefined ? undefined : isImplied ? 'implied' : 'needed';
  if (cause?.breaches)
    return { kind: 'values', label, quotes, values: breachedValues(checks, cause.breaches, entryOf) };
  // The values were too many to store.
  if (metric === undefined || (!isSimple && detail !== undefined))
    return { kind: 'condition', label, quotes, text: `${detail ?? value}` };
  return {
    kind: 'values',
    label,
    values: [valuesOf(first, [{ metric, value: detail ?? (value as number) }], entryOf)],
  };
}

function groupFacts(condition: Rule['condition'], transition: Transition, names: Names): Facts {
  const { state, remaining, members } = transition;
  const [key, alert] = members[0] as [string, Alert];
  if (condition.kind === 'site alert') {
    const listed = members
      .slice(0, LISTED_MAX)
      .map(([key, alert]): [string, Facts] => [
        subjectOf(key).device,
        singleFacts(condition, transition, key, alert, names),
      ]);
    return { kind: 'site alerts', members: listed, unlisted: members.length - listed.length, remaining };
  }
  if (state === 'resolved') return { kind: 'group over', remaining, isDropout: alert.flap?.isDropout };
  const [cause, ...others] = new Set(members.map(([, { noData }]) => (noData?.isChanged ? 'changed' : noData?.cause)));
  if (cause !== undefined && !members.every(([, { noData }]) => noData?.isPartial))
    return { kind: 'group no data', noData: others.length === 0 ? cause : undefined };
  if (!subjectOf(key).isMissing) return { kind: condition.kind.endsWith('silent') ? 'group silent' : 'group' };
  if (members.every(([, { detail }]) => detail === 'window')) return { kind: 'group short window' };
  const haveFailed = members.every(([, { detail }]) => detail === 'stuck' || detail === 'failed');
  return { kind: haveFailed ? 'group probes failed' : 'group probes stopped' };
}
