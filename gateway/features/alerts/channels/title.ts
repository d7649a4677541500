import { SITE_PROBLEM, type Worded } from './message.ts';

const LEVELS = { critical: 'Alarm', warning: 'Warning', info: 'Note' };
/** Matches the "is" in a label that the console generated, such as "Cold room is too warm", so that a title can change its tense. */
const IS = / is (?=(?:too \w+|open|closed|wet|not reporting)(?: \(\d+\))?$)/;

/**
 * A notification's one-line title. What happened comes first, since a phone shows only the start. The title includes users' names for rules
 * and devices, so it may need encoding before use in an HTTP or mail header.
 */
export function titleOf(notification: Worded): string {
  const { state, severity = 'critical', site, summary, count, devices, isMissing, isPast } = notification;
  const { rule, device } = notification.words ?? notification;
  const isGroup = notification.device === 'site';
  if (state === 'test') return `Test: ${rule}`;
  if (notification.silencedRule) return /^.*?”/.exec(summary)?.[0] ?? summary;
  // A notice about the whole site may be sent to a rule's destinations, but is not about that rule, so the title omits the rule's name.
  if (notification.when === SITE_PROBLEM || (isGroup && devices.length === 0 && count === 1)) {
    if (isPast) return outageTitle(summary);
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
  if (isMissing)
    return `${again}${state === 'firing' ? 'No data' : 'Data again'}${subject && ` from ${subject}`}${rule && ` for the alarm "${rule}"`}`;
  if (isPast) return `During an outage: ${topic(rule.replace(IS, ' was '))}`;
  if (state === 'firing')
    return (again || (severity === 'critical' && IS.test(rule) ? '' : `${LEVELS[severity]}: `)) + topic();
  // This alert has ended, but the rule may still be firing for other devices of the group, or for another sensor of the same device.
  if (isGroup ? /; \d+ still firing$/.test(summary) : notification.words?.isStillFiring)
    return `Partly over: ${topic()}`;
  // Avoids "is no longer ..." if no normal reading ended the alert, as when the sensor was replaced or the reading was deleted.
  if (!IS.test(rule) || isGroup || count === 0 || /(?:new sensor|was deleted)$/.test(summary))
    return `Over: ${topic()}`;
  return topic(rule.replace(IS, ' is no longer ').replace('no longer not reporting', 'reporting again'));
}

/** The title for an outage. It parses the summary, since no field says how long the outage was or whether the whole site was down. */
function outageTitle(summary: string): string {
  const length = /was down( for (?:up to )?\d.*?), /.exec(summary)?.[1] ?? '';
  return summary.startsWith('The site ')
    ? `Lattice was off${length}, so nothing was watched`
    : `Lattice may have been off${length}`;
}
