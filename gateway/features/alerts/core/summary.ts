import { duration, oneLine } from '../../../../core/command/output.ts';
import { ALERT_SEVERITIES } from '../../../../core/protocol/alerts/alert-selection.ts';
import type { AlertNotification, DeviceLabel } from '../../../../core/protocol/index.ts';
import { silentSinceMs } from './flapping.ts';
import type { Alert, NoDataCause, Transition } from './machine.ts';
import { ANY_METRIC } from './replacement.ts';
import { isAboutDevices, type Rule } from './rule.ts';
import { isAboutSites } from './silent-sites.ts';
import { subjectOf } from './subject.ts';
import { type Check, isBatteryLow, type Threshold } from './threshold.ts';
import { amount, causeText, type FieldTexts, metricLabel, unitOf } from './wording.ts';

const NAMED_MAX = { summary: 5, payload: 20 };

const FLAPPING = {
  begun: '. The alert is flapping; the next notification comes when it has settled',
  over: '. The alert has stopped flapping and is still firing',
};
const DROPOUTS = {
  one: '. It keeps dropping out; you hear again if it stays silent for a day, or once it has been steady for a day',
  many: '. They keep dropping out; you hear again if they stay silent for a day, or once they have been steady for a day',
  long: '. That has lasted for a day or more; you hear again after a steady day, or if a later silence lasts a week',
  over: '. That has been steady for a day',
};

const AFTER_REPLACEMENT = 'Correct the sensor or the rule, or acknowledge to accept that';
const CAUSES: Record<NoDataCause, string> = {
  unknown: '',
  offline: 'the connection is offline',
  battery: 'the battery was low',
  late: 'readings arrive, but too late to be checked',
  broker: 'Lattice cannot receive readings',
  stalled: 'Lattice is not processing readings',
  moved: 'the location has changed. Correct the location or the rule; acknowledging accepts the move',
  replaced: `the new sensor does not report a value that the rule needs. ${AFTER_REPLACEMENT}`,
  absent: 'no device of that name reports the values that the rule needs',
  unmatched: '',
};

interface Field {
  metric: string;
  entry: FieldTexts;
  unit: string;
  isMissing: boolean | undefined;
}

type Described = Pick<Rule, 'name' | 'when' | 'condition'>;

export interface Names {
  labelOf(device: string): DeviceLabel | undefined;
  entryOf(device: string): FieldTexts;
  /** The bridge or receiver that publishes a device's readings, if any. */
  bridgeOf?(device: string): string | undefined;
}

/**
 * Builds the notification for an alert's change of state. Pass `reason` if the alert ended without a recovery, as when its rule was
 * removed; it replaces the recovery text. `values` is a ready-made description of the readings, used in place of the generated one.
 */
export function notificationOf(
  rule: Described,
  transition: Transition,
  {
    id,
    site,
    reason,
    names,
    values,
  }: { values?: string; id: string; site: string; reason?: string | undefined; names: Names },
): AlertNotification {
  const { condition } = rule;
  const { state, atMs, members, isGroup, flapping, followUp, ack } = transition;
  const devices = [...new Set(members.map(([key]) => subjectOf(key).device))].sort();
  const [key, alert] = members[0] as [string, Alert];
  const { device, isMissing, metric = isMissing ? undefined : soleMetric(condition) } = subjectOf(key);
  const value = isGroup ? undefined : state === 'firing' ? alert.value : alert.end?.value;
  const labelOf = (name: string): DeviceLabel | undefined =>
    isAboutDevices(condition) ? names.labelOf(name) : undefined;
  const titleOf = (name: string): string => {
    const { label = name, location } = labelOf(name) ?? {};
    return location === undefined ? label : `${label} (${location})`;
  };
  const entry = isGroup || metric === undefined ? undefined : names.entryOf(device);
  const input = condition.kind === 'threshold' && !isMissing ? condition.inputs[0] : undefined;
  const field = metric === undefined || isGroup ? undefined : { metric, entry, unit: unitOf(input, metric, entry) };
  const subject = isGroup ? `${devices.length} ${nounOf(condition)}s` : titleOf(device);
  const isOutage =
    state === 'firing' && isAboutDevices(condition) && ['unknown', 'offline'].includes(alert.noData?.cause ?? '');
  const text = isGroup
    ? groupText(rule, transition, devices.map(titleOf), isMissing) + (isOutage ? bridgeText(devices, names) : '')
    : values
      ? `${subject}: ${values}`
      : singleText(rule, transition, subject, alert, field && { ...field, isMissing });
  const note = isMissing ? dropoutNote(transition) : flapping ? FLAPPING[flapping.isOver ? 'over' : 'begun'] : '';
  const asOf = condition.kind.endsWith('silent') || isGroup || isMissing ? '' : ' (when the alert fired)';
  const expired = transition.hasAckExpired ? `${asOf}. The acknowledgement has expired` : '';
  const waiting = followUp === undefined ? expired : `${asOf}. Not acknowledged after ${waitText(followUp.afterMs)}`;
  const outcome = ack ? `acknowledged by ${ack.by}${ack.comment ? `: ${oneLine(ack.comment, 200)}` : ''}` : reason;
  const severity = ALERT_SEVERITIES.find((level) => members.some(([, each]) => each.severity === level));
  return {
    id,
    site,
    rule: rule.name,
    when: rule.when,
    state,
    device: isGroup ? 'site' : device,
    count: devices.length,
    devices: devices.slice(0, NAMED_MAX.payload),
    ...(value !== undefined && { value }),
    ...(!isGroup && labelOf(device)),
    ...(field && { metric }),
    ...(field?.unit && { unit: field.unit }),
    ...(isMissing && { isMissing }),
    ...(isUnwatched(condition, transition) && { isUnwatched: true }),
    ...(transition.hasAckExpired && { hasAckExpired: true }),
    ...(flapping?.isOver === false && { isFlapping: true }),
    ...(severity && { severity }),
    ...(ack && { ack }),
    ...(followUp?.escalatedTo && { escalatedTo: followUp.escalatedTo }),
    ...(followUp?.reminder && { reminder: followUp.reminder }),
    atMs: Math.floor(atMs),
    sinceMs: Math.floor(members.reduce((first, [, { sinceMs }]) => Math.min(first, sinceMs), atMs)),
    summary: outcome === undefined ? text + note + waiting : `${subject}: ${outcome}`,
  };
}

/** One notification in place of those of several rules about the same outage. It has the rule and id of the first. */
export function combined(
  parts: readonly [AlertNotification, ...AlertNotification[]],
  names: Names,
  remaining: number,
): AlertNotification {
  const [{ id, site, rule, when, state, atMs, sinceMs }] = parts;
  const devices = [...new Set(parts.flatMap((each) => each.devices))].sort();
  const count = parts.reduce((sum, each) => sum + each.count - each.devices.length, devices.length);
  const listed = listOf(
    devices.map((device) => names.labelOf(device)?.label ?? device),
    count,
  );
  const repeated = parts.flatMap((each) => (each.isFlapping ? each.devices : []));
  const isFlapping = parts.every((each) => each.isFlapping);
  const note = isFlapping ? DROPOUTS.many : repeated.length > 0 ? `. Keeps dropping out: ${listOf(repeated)}` : '';
  const summary =
    state === 'firing'
      ? `No data from ${count} devices: ${listed}${bridgeText(devices, names)}${note}`
      : `${count} devices watched again: ${listed}${remaining > 0 ? `; ${remaining} still without data` : ''}`;
  return {
    id,
    site,
    rule,
    when,
    state,
    atMs,
    sinceMs,
    device: 'site',
    devices,
    count,
    isMissing: true,
    isFlapping,
    summary,
  };
}

function listOf(names: readonly string[], count = names.length): string {
  const more = count - NAMED_MAX.summary;
  return `${names.slice(0, NAMED_MAX.summary).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

function dropoutNote({ state, flapping, members, isGroup }: Transition): string {
  if (flapping) return DROPOUTS[flapping.isOver ? 'long' : isGroup ? 'many' : 'one'];
  return state === 'resolved' && members.every(([, { flap }]) => flap?.isDropout) ? DROPOUTS.over : '';
}

/** Names the bridge that all the devices are behind, if there is one. */
function bridgeText(devices: readonly string[], names: Names): string {
  const [bridge, ...others] = new Set(devices.map((device) => names.bridgeOf?.(device) ?? device));
  if (bridge === undefined || others.length > 0 || devices.length < 2) return '';
  return `. They all report through ${names.labelOf(bridge)?.label ?? bridge}, so check that first`;
}

function isUnwatched(condition: Rule['condition'], { state, members }: Transition): boolean {
  if (condition.kind === 'site alert') return state === 'resolved' && members.every(([, { end }]) => end?.isGone);
  const hasLeft = ({ end }: Alert) =>
    end?.isGone && [undefined, 'was put away', 'is no longer watched'].includes(end.detail);
  return state === 'resolved' && isAboutDevices(condition) && members.every(([, alert]) => hasLeft(alert));
}

function nounOf(condition: Rule['condition']): string {
  if (isAboutSites(condition.kind)) return 'site';
  return isAboutDevices(condition) ? 'device' : condition.kind === 'automation fault' ? 'automation' : 'component';
}

function soleMetric(condition: Rule['condition']): string | undefined {
  return condition.kind === 'threshold' && condition.isSimple ? condition.inputs[0]?.metric : undefined;
}

function thresholdTexts(
  { checks, inputs, isSimple }: Threshold,
  when: string,
  alert: Alert,
  field: Field | undefined,
): [string, string] {
  const [{ value, end }, detail] = [alert, alert.noData ? undefined : alert.detail];
  if (field === undefined) return [`${detail ?? value} (${when})`, `no longer ${when}`];
  const { metric, entry, unit, isMissing } = field;
  const label = metricLabel(metric, entry);
  if (isMissing && detail === 'stuck')
    return [`${label} has not changed for days, so its sensor may be stuck`, `${label} is changing again`];
  if (isMissing && detail === 'failed')
    return [`${label} shows an error value, so its probe has probably failed`, `${label} is measured again`];
  if (isMissing)
    return [
      `${label} ${detail === undefined ? 'has stopped arriving' : 'is unavailable or out of range'}, although the device still reports${detail === undefined ? '' : '; its probe may have failed'}`,
      `${label} is arriving again`,
    ];
  if (inputs.every(isBatteryLow) && detail !== undefined) return [detail, `the battery is no longer low (${label})`];
  const sample = { metric, value: detail ?? (value as number) };
  const firing = isSimple || detail === undefined ? causeText(checks[0] as Check, [sample], () => entry) : detail;
  return [firing, end?.value === undefined ? `no longer ${when}` : `${label} is back at ${amount(end.value, unit)}`];
}

function singleText(
  { condition, when }: Described,
  { state, atMs }: Transition,
  name: string,
  alert: Alert,
  field: Field | undefined,
): string {
  const { end, detail, value, sinceMs } = alert;
  // For `node down`, takes the machine's name from the first word of `detail`, as in "pi-2 is down (broker-2 is unreachable)".
  const subject = (condition.kind === 'node down' && name !== 'site' && detail?.split(' ')[0]) || name;
  if (end?.isGone && state === 'resolved' && condition.kind !== 'site alert')
    return `${subject}${field && end.detail && (!alert.noData || alert.noData.isPartial) && end.detail !== 'was put away' ? `: ${metricLabel(field.metric, field.entry)}` : ''} ${end.detail ?? 'was removed'}`;
  const pick = (firing: string, resolved: string): string => (state === 'firing' ? firing : resolved);
  if (end && alert.flap?.isDropout && state === 'firing' && atMs > (alert.firedAtMs ?? 0))
    return `${name} keeps dropping out, and is reporting now`;
  if (alert.noData && !alert.noData.isPartial && condition.kind !== 'site alert')
    return pick(...noDataTexts(alert.noData, name, atMs - silentSinceMs(alert)));
  switch (condition.kind) {
    case 'threshold':
      return `${name}: ${pick(...thresholdTexts(condition, when, alert, field))}`;
    case 'anomaly':
      return pick(`${name}: anomaly in ${detail} (${value})`, `${name}: the anomaly in ${detail} is over`);
    case 'silent':
      return pick(`${name} has been silent for ${duration(atMs - sinceMs)}`, `${name} is reporting again`);
    case 'site silent':
      return `The site ${name} ${pick(`has been silent for ${duration(atMs - sinceMs + Number(detail))}`, 'is reporting again')}`;
    case 'site alert':
      if (alert.noData)
        return `The site ${name} ${end?.detail ?? pick('is not watched: its alerts do not reach the hub', 'is watched again')}`;
      if (end?.isGone) return `The site ${name} ${end.detail}, so it is unknown whether this has ended: ${detail}`;
      return `${pick('At', 'No longer firing at')} ${name}: ${detail}`;
    case 'node down':
      if (name === 'site' && /^\S+ acknowledges with one copy/.test(detail ?? ''))
        return pick(`${detail}`, 'Messages are no longer acknowledged with one copy');
      if (name === 'site')
        return pick(
          `${detail}`,
          detail?.includes('quorum') ? 'The gateways have a quorum again' : 'Changes can be saved again',
        );
      return pick(detail ?? `${name} is down`, `${subject} is up again`);
    case 'automation fault':
      if (name === 'site') return pick(`${detail}`, 'The automations are confirmed again');
      return pick(`${detail}`, `The automation ${name} no longer has a fault`);
    case 'disk':
      return pick(`${name}: the disk is ${value}% full`, `${name}: the disk is back at ${end?.value}%`);
    case 'readings dropped':
      return pick(
        `${name} dropped readings (${detail}); see lattice gap list`,
        `${name} has stopped dropping readings`,
      );
    case 'store unreachable':
      return pick(`A store is unreachable from ${detail}`, 'The stores are reachable again');
  }
}

function noDataTexts(
  { cause, metrics = [] }: NonNullable<Alert['noData']>,
  name: string,
  silentMs: number,
): [firing: string, resolved: string] {
  if (cause === 'unmatched')
    return [
      'The rule watches nothing: no device matches it and reports its values',
      'The rule has a device to watch again',
    ];
  if (cause === 'moved' || cause === 'replaced') {
    const missing = metrics.filter((metric) => metric !== ANY_METRIC).join(', ');
    const why = missing ? `the new sensor does not report ${missing}. ${AFTER_REPLACEMENT}` : CAUSES[cause];
    return [`${name} is no longer watched by this rule: ${why}`, `${name} is watched again`];
  }
  const time = silentMs > 0 && cause !== 'absent' ? ` for ${duration(silentMs)}` : '';
  return [
    `${name}: no data${time}, so it is not watched${CAUSES[cause] && `; ${CAUSES[cause]}`}`,
    `${name} is reporting again`,
  ];
}

function groupText(rule: Described, transition: Transition, devices: string[], isMissing = false): string {
  const [{ condition, when }, { state, remaining, members }] = [rule, transition];
  if (condition.kind === 'site alert') {
    const named = members.slice(0, NAMED_MAX.summary);
    const texts = named.map(([key, alert]) => singleText(rule, transition, subjectOf(key).device, alert, undefined));
    if (members.length > named.length) texts.push(`and ${members.length - named.length} more`);
    return [...texts, ...(remaining > 0 ? [`${remaining} still firing`] : [])].join('; ');
  }
  const names = listOf(devices);
  const subject = `${devices.length} ${nounOf(condition)}${devices.length === 1 ? '' : 's'}`;
  const [over, open] = isMissing
    ? ['watched again', members[0]?.[1].flap?.isDropout ? 'dropping out' : 'without data']
    : ['recovered', 'firing'];
  if (state === 'resolved')
    return `${subject} ${isUnwatched(condition, transition) ? 'no longer watched' : over}: ${names}${remaining > 0 ? `; ${remaining} still ${open}` : ''}`;
  const [cause, ...others] = new Set(members.map(([, { noData }]) => noData && CAUSES[noData.cause]));
  if (cause !== undefined && !members.every(([, { noData }]) => noData?.isPartial))
    return `No data from ${subject}: ${names}${cause && others.length === 0 ? `; ${cause}` : ''}`;
  if (isMissing && members.every(([, { detail }]) => detail === 'stuck' || detail === 'failed'))
    return `A probe has failed or is stuck on ${subject}: ${names}`;
  if (isMissing) return `A metric of ${when} has stopped arriving from ${subject}: ${names}`;
  return condition.kind.endsWith('silent') ? `${subject} are silent: ${names}` : `${when} on ${subject}: ${names}`;
}

/** Formats a wait in exact hours or minutes where possible, since `duration` would round 90 minutes to 2 h. */
function waitText(ms: number): string {
  return ms % 3_600_000 === 0 ? `${ms / 3_600_000} h` : ms % 60_000 === 0 ? `${ms / 60_000} min` : duration(ms);
}
