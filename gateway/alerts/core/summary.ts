import { duration } from '../../../core/command/output.ts';
import type { AlertNotification } from '../../../core/protocol/index.ts';
import type { Alert, Transition } from './machine.ts';
import { isAboutDevices, type Rule } from './rule.ts';

const NAMED_MAX = { summary: 5, payload: 20 };

type Described = Pick<Rule, 'name' | 'when' | 'condition'>;

/** `reason` replaces the recovery wording when the alert ended otherwise, as by removal of the rule. */
export function notificationOf(
  rule: Described,
  transition: Transition,
  { id, site, reason }: { id: string; site: string; reason?: string | undefined },
): AlertNotification {
  const { state, atMs, members, isGroup } = transition;
  const devices = members.map(([device]) => device).sort();
  const [device, alert] = members[0] as [string, Alert];
  const value = isGroup ? undefined : state === 'firing' ? alert.value : alert.end?.value;
  const subject = isGroup ? `${members.length} ${isAboutDevices(rule.condition) ? 'devices' : 'components'}` : device;
  const text = isGroup ? groupText(rule, transition, devices) : singleText(rule, transition, device, alert);
  return {
    id,
    site,
    rule: rule.name,
    when: rule.when,
    state,
    device: isGroup ? 'site' : device,
    count: members.length,
    devices: devices.slice(0, NAMED_MAX.payload),
    ...(value !== undefined && { value }),
    atMs: Math.floor(atMs),
    sinceMs: Math.floor(members.reduce((first, [, { sinceMs }]) => Math.min(first, sinceMs), atMs)),
    summary: reason === undefined ? text : `${subject}: ${reason}`,
  };
}

function singleText({ condition, when }: Described, { state, atMs }: Transition, name: string, alert: Alert): string {
  const { end, detail, value, sinceMs } = alert;
  if (end?.isGone && state === 'resolved') return `${name} was removed`;
  const pick = (firing: string, resolved: string): string => (state === 'firing' ? firing : resolved);
  switch (condition.kind) {
    case 'threshold':
      return pick(
        `${name}: ${condition.metric} is ${detail ?? value} (${when})`,
        end?.value === undefined
          ? `${name}: no longer ${when}`
          : `${name}: ${condition.metric} is back at ${end.value}`,
      );
    case 'anomaly':
      return pick(`${name}: anomaly in ${detail} (${value})`, `${name}: the anomaly in ${detail} is over`);
    case 'silent':
      return pick(`${name} has been silent for ${duration(atMs - sinceMs)}`, `${name} is reporting again`);
    case 'node down':
      if (name === 'site')
        return pick(
          `${detail}`,
          detail?.includes('quorum') ? 'The gateways have a quorum again' : 'Changes can be saved again',
        );
      return pick(`${name} is down`, `${name} is up again`);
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

function groupText({ condition, when }: Described, { state, remaining }: Transition, devices: string[]): string {
  const more = devices.length - NAMED_MAX.summary;
  const names = `${devices.slice(0, NAMED_MAX.summary).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
  const subject = `${devices.length} ${isAboutDevices(condition) ? 'device' : 'component'}${devices.length === 1 ? '' : 's'}`;
  if (state === 'resolved')
    return `${subject} recovered: ${names}${remaining > 0 ? `; ${remaining} still firing` : ''}`;
  return condition.kind === 'silent' ? `${subject} are silent: ${names}` : `${when} on ${subject}: ${names}`;
}
