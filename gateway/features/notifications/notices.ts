import type { AlertNotification } from '../../../core/protocol/index.ts';
import { SITE_PROBLEM } from './channels/index.ts';
import type { Notification } from './facts.ts';
import { contactTarget, eventId, type NewEvent } from './records.ts';

/* Notifications about the whole site, which have no rule of their own. */

const NOTICES = {
  firing: 'The site has a problem, and your devices may not be watched. Tell an operator.',
  resolved: 'A problem of the site is over.',
  silenced: 'An alarm was silenced for a long time. Tell an operator.',
  group: 'Many alarms went off at once, and yours may be among them. Check your devices.',
  groupOver: 'Many alarms have ended at once. Check whether yours are among them.',
};

/** The subject of a notice about the whole site. */
export const NOTICE = { device: 'site', devices: [] as string[], count: 1, facts: { kind: 'notice' } as const };

/** Reports the start or the end of the problems with these ids to the site's contact. */
export function problemEvent(
  contact: string,
  facts: Pick<AlertNotification, 'site' | 'state' | 'severity' | 'summary' | 'sinceMs' | 'atMs'>,
  ids: string[],
): NewEvent {
  const id = eventId('problems', [contact, facts.state, facts.sinceMs, ids]);
  const notification = { ...facts, ...NOTICE, id, rule: 'site', when: SITE_PROBLEM };
  return { notification, isSilenced: false, isReminder: false, targets: [contactTarget(contact)] };
}

/** Stands in for a notification, and names no rule, device or node. */
export function generalNotice(
  { id, site, state, atMs, sinceMs }: AlertNotification,
  kind: keyof typeof NOTICES,
): Notification {
  const about = { rule: 'site', when: SITE_PROBLEM, ...NOTICE };
  return { ...about, id, site, state: kind === 'group' ? 'firing' : state, atMs, sinceMs, summary: NOTICES[kind] };
}
