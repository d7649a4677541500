import { duration } from '../../../../core/base/command/output.ts';
import { SITE_PROBLEM, type Worded } from './message.ts';

const LEVELS = { critical: 'Alarm', warning: 'Warning', info: 'Note' };
/** The states in the labels that the console suggests, such as "Cold room is too warm". */
const STATES = ['too warm', 'too cold', 'too high', 'too low', 'open', 'closed', 'wet', 'not reporting'];

/**
 * A notification's one-line title. What happened comes first, since a phone shows only the start. The title includes users' names for rules
 * and devices, so it may need encoding before use in an HTTP or mail header.
 */
export function titleOf(notification: Worded): string {
  const { state, severity = 'critical', site, facts, count, devices, isMissing, isPast } = notification;
  const { rule, device } = notification.words ?? notification;
  const isGroup = notification.device === 'site';
  if (state === 'test') return `Test: ${rule}`;
  if (facts.kind === 'silence') return `${facts.by} silenced the alarm “${facts.label}”`;
  // A notice about the whole site may be sent to a rule's destinations, but is not about that rule, so the title omits the rule's name.
  if (notification.when === SITE_PROBLEM || (isGroup && devices.length === 0 && count === 1)) {
    if (isPast) return outageTitle(facts);
    return `Lattice at ${site}${state === 'firing' ? ' needs attention' : ': a problem is over'}`;
  }
  // A notification without any devices comes from an automation's action.
  if (isGroup && count === 0) return `${rule} is ${state === 'firing' ? 'on' : 'off'}`;
  const subject = count > 1 ? `${count} ${isMissing ? 'devices' : 'alerts'}` : isGroup ? '' : device;
  const isNamed = !subject || [' is ', ': '].some((next) => rule.startsWith(subject + next));
  const topic = (text = rule): string => (isNamed ? text : `${text} (${subject})`);
  const again = notification.escalatedTo ? 'Nobody has answered: ' : notification.reminder ? 'Reminder: ' : '';
  if (notification.isUnwatched) return `No longer watched: ${topic()}`;
  if (isMissing && notification.isFlapping && subject) return `${subject} keep${count > 1 ? '' : 's'} dropping out`;
  if (facts.noData === 'unread') return `${again}${state === 'firing' ? 'Not watched' : 'Now watched'}: ${topic()}`;
  if (isMissing)
    return `${again}${state === 'firing' ? 'No data' : 'Data again'}${subject && ` from ${subject}`}${rule && ` for the alarm "${rule}"`}`;
  const tenses = isGroup ? undefined : tensesOf(rule, device, facts.label);
  if (isPast) return `During an outage: ${topic(tenses?.past)}`;
  if (state === 'firing')
    return (again || (severity === 'critical' && tenses ? '' : `${LEVELS[severity]}: `)) + topic();
  // This alert has ended, but the rule may still be firing for other devices of the group, or for another sensor of the same device.
  const isPartly = isGroup && facts.remaining;
  if (isPartly || (!isGroup && notification.words?.isStillFiring)) return `Partly over: ${topic()}`;
  // Avoids "is no longer ..." if no normal reading ended the alert, as when the sensor was replaced or the reading was deleted.
  return tenses && facts.kind !== 'notice' && facts.kind !== 'closed' && !facts.end
    ? topic(tenses.over)
    : `Over: ${topic()}`;
}

/** A rule's label in other tenses, if it is one that the console suggests for this device and metric. Any other label is the user's text. */
function tensesOf(label: string, device: string, metric = ''): { past: string; over: string } | undefined {
  const copy = / \(\d+\)$/.exec(label)?.[0] ?? '';
  for (const subject of [device, `${device}: ${metric}`, metric]) {
    const state = STATES.find((each) => label === `${subject} is ${each}${copy}`);
    const over = state === 'not reporting' ? 'reporting again' : `no longer ${state}`;
    if (state) return { past: `${subject} was ${state}${copy}`, over: `${subject} is ${over}${copy}` };
  }
  return undefined;
}

function outageTitle({ durationMs, downtime }: Worded['facts']): string {
  const length = durationMs === undefined ? '' : ` for ${downtime?.isExact ? '' : 'up to '}${duration(durationMs)}`;
  return downtime?.isWholeSite
    ? `Lattice was off${length}, so nothing was watched`
    : `Lattice may have been off${length}`;
}
