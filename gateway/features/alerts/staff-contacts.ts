import { type AccountDirectory, type ScopeFacts, seesSite, visibility } from '../../../core/auth/index.ts';
import type { AlertNotification } from '../../../core/protocol/index.ts';
import { DeliveryError, SITE_PROBLEM } from './channels/index.ts';
import { contactsOf } from './core/index.ts';
import type { Directory } from './directory.ts';
import type { EngineInputs } from './engine-inputs.ts';
import type { Mirror } from './mirror.ts';
import type { ContactRecord } from './records.ts';
import { Scoped } from './scoped.ts';
import { activeAlerts } from './views.ts';

/* A contact that staff set themselves has the permissions that its user has at each delivery. */

export interface People {
  accounts(): AccountDirectory;
  facts(): Promise<ScopeFacts>;
}

const NOTICES = {
  firing: 'The site has a problem, and your devices may not be watched. Tell an operator.',
  group: 'Several alarms are starting at once, and yours may follow without a message. Check your devices.',
  resolved: 'A problem of the site is over.',
};

/** Tells a user from an earlier one of the same name. */
export const removalOf = (user: string, people?: People) => people?.accounts().records.get(user)?.removedMs;

export function hasLeft({ user = '', userRemovedMs }: ContactRecord, people?: People): boolean {
  const record = people?.accounts().records.get(user);
  return record !== undefined && (record.isRemoved || removalOf(user, people) !== userRemovedMs);
}

export function accountOf(contact: ContactRecord, people?: People) {
  const accounts = people?.accounts();
  return accounts?.isComplete && !hasLeft(contact, people) ? accounts.users.get(contact.user ?? '') : undefined;
}

/** The part of a notification that the contact's user may see, if any. Rejects with a DeliveryError. */
export async function visiblePart(
  contact: ContactRecord,
  sent: AlertNotification,
  inputs: EngineInputs & { mirror: Mirror; directory: Directory },
): Promise<AlertNotification | undefined> {
  const { people, site, mirror, labels, clock } = inputs;
  if (hasLeft(contact, people)) throw new DeliveryError('its user was removed', true);
  const account = accountOf(contact, people);
  if (account === undefined) throw new DeliveryError('its user is not known here yet');
  const { scope } = account;
  if (scope === undefined) return sent;
  const sees = Object.assign(visibility(scope, await people?.facts()), {
    site: (name: string) => seesSite(scope, name, site),
  });
  const scoped = new Scoped(sees, inputs.devices.lastSeen(site), inputs, inputs.sites);
  const { id, state, atMs, sinceMs } = sent;
  if (state === 'test') return scoped.devicesOf(sent.rule).length > 0 ? sent : undefined;
  const about = { rule: 'site', when: SITE_PROBLEM, device: 'site', devices: [], count: 1 };
  const notice = { ...about, id, site, state, atMs, sinceMs };
  if (sent.devices.length === 0) return { ...notice, summary: NOTICES[state] };
  // A large group names only its first devices.
  const unnamed = (state === 'firing' && sent.count > sent.devices.length ? activeAlerts(mirror, clock.wallMs()) : [])
    .filter((each) => each.rule === sent.rule && each.state === state && !each.isMissing === !sent.isMissing)
    .flatMap((each) => (scoped.shows(each) ? each.device : []));
  const [shown] = scoped.event({ notification: { ...sent, devices: [...new Set([...sent.devices, ...unnamed])] } });
  if (shown) return shown.notification;
  // A device that fires late joins a group without a notification of its own.
  const isOpenGroup = state === 'firing' && sent.device === 'site' && !sent.isMissing && !sent.reminder;
  if (isOpenGroup && scoped.devicesOf(sent.rule).length > 0) return { ...notice, summary: NOTICES.group };
  // A refused notification is retried while its alert fires, without holding up the user's other ones.
  if (scope.locations.length > 0 && !labels.isLoaded) throw new DeliveryError('locations are not loaded yet', true);
  const rule = mirror.rules.get(sent.rule);
  if (state === 'firing' && rule?.destinations.length === 0 && contactsOf(rule).every((name) => name === contact.name))
    throw new DeliveryError("an alert is outside its user's scope, and the rule notifies nobody else", true);
  return undefined;
}
