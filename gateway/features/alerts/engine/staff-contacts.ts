import {
  type AccountDirectory,
  type Scope,
  type ScopeFacts,
  seesSite,
  visibility,
} from '../../../../core/auth/index.ts';
import type { AlertNotification } from '../../../../core/protocol/index.ts';
import { isPartlyOver } from '../../../../core/protocol/wording/released-sentences.ts';
import { DeliveryError, SITE_PROBLEM } from '../channels/index.ts';
import { contactsOf, isAboutSites, subjectOf, withFacts } from '../core/index.ts';
import { NOTICE } from '../evaluation/site-notices.ts';
import type { Directory } from '../state/directory.ts';
import type { Mirror } from '../state/mirror.ts';
import type { ContactRecord, EventRecord } from '../state/records.ts';
import { stillFiring } from '../views/current.ts';
import { Scoped } from '../views/scoped.ts';
import { activeAlerts } from '../views/views.ts';
import type { EngineInputs } from './engine-inputs.ts';

/* A contact that a staff user adds for themselves gets only the alerts that this user may see. Permissions are checked at each delivery. */

export interface People {
  accounts(): AccountDirectory;
  facts(): Promise<ScopeFacts>;
}

type Accounts = Pick<People, 'accounts'>;
type Event = Pick<EventRecord, 'notification'> & Partial<EventRecord>;

const NOTICES = {
  firing: 'The site has a problem, and your devices may not be watched. Tell an operator.',
  resolved: 'A problem of the site is over.',
  silenced: 'An alarm was silenced for a long time. Tell an operator.',
  group: 'Many alarms went off at once, and yours may be among them. Check your devices.',
  groupOver: 'Many alarms have ended at once. Check whether yours are among them.',
};

/** When this username was last removed. The time distinguishes a user from an earlier one of the same name. */
export const removalOf = (user: string, people?: Accounts) => people?.accounts().records.get(user)?.removedMs;

export function hasLeft({ user = '', userRemovedMs }: ContactRecord, people?: Accounts): boolean {
  const record = people?.accounts().records.get(user);
  return record !== undefined && (record.isRemoved || removalOf(user, people) !== userRemovedMs);
}

export function accountOf(contact: ContactRecord, people?: Accounts) {
  const accounts = people?.accounts();
  return accounts?.isComplete && !hasLeft(contact, people) ? accounts.users.get(contact.user ?? '') : undefined;
}

/** Stands in for a notification, and names no rule, device or node. */
export function generalNotice(
  { id, site, state, atMs, sinceMs }: AlertNotification,
  kind: keyof typeof NOTICES,
): AlertNotification {
  const about = { rule: 'site', when: SITE_PROBLEM, ...NOTICE };
  return { ...about, id, site, state: kind === 'group' ? 'firing' : state, atMs, sinceMs, summary: NOTICES[kind] };
}

/** The part of an event that the contact's user may see, if any. Rejects with a DeliveryError. */
export async function visiblePart(
  contact: ContactRecord,
  { notification: sent, unnamed = [], isJoin, queuedMs = sent.atMs }: Event,
  inputs: EngineInputs & { mirror: Mirror; directory: Directory },
): Promise<AlertNotification | undefined> {
  const { people, site, mirror, labels, names } = inputs;
  if (hasLeft(contact, people)) throw new DeliveryError('its user was removed', true);
  const account = accountOf(contact, people);
  if (account === undefined) throw new DeliveryError('its user is not known here yet');
  const [{ scope }, { state }] = [account, sent];
  if (scope === undefined) return isJoin ? undefined : sent;
  if (state !== 'test' && sent.devices.length === 0) return generalNotice(sent, sent.silencedRule ? 'silenced' : state);
  const facts = await people?.facts();
  const scopedTo = (limit: Scope | undefined): Scoped => {
    const sees = Object.assign(visibility(limit, facts), { site: (name: string) => seesSite(limit, name, site) });
    return new Scoped(sees, inputs.devices.lastSeen(site), inputs, inputs.sites);
  };
  const [scoped, rule] = [scopedTo(scope), mirror.rules.get(sent.rule)];
  if (state === 'test') return scoped.devicesOf(sent.rule).length > 0 ? sent : undefined;

  const listed = [...sent.devices, ...unnamed];
  const isCut = sent.count > listed.length;
  const firing = (rule && isCut && state === 'firing' ? stillFiring(sent, rule, mirror) : [])
    .map(subjectOf)
    .filter((each) => !each.isMissing === !sent.isMissing && scoped.shows({ ...each, rule: sent.rule }));
  const present = isAboutSites(sent.when) ? listed : listed.map((name) => names.moveSince(name, queuedMs)?.to ?? name);
  const whole = {
    notification: { ...sent, devices: [...new Set([...present, ...firing.map(({ device }) => device)])] },
  };
  const shown = scoped.event(whole)[0]?.notification;
  if (shown && state === 'resolved' && !sent.isMissing && (sent.facts ? sent.facts.remaining : isPartlyOver(sent))) {
    // Appends the number of visible alerts that are still firing. Without it, the title would say that all of them are over.
    const left = activeAlerts(mirror, sent.atMs).filter(
      (each) => each.rule === sent.rule && each.state === 'firing' && !each.isMissing && scoped.shows(each),
    );
    if (left.length > 0) return withFacts(shown, { kind: 'visible part', remaining: left.length });
  }
  if (shown) return isJoin && knowsGroup(shown, scoped, mirror) ? undefined : shown;
  if (isCut && scoped.devicesOf(sent.rule).length > 0)
    return generalNotice(sent, state === 'firing' || sent.isPast || sent.isUnwatched ? 'group' : 'groupOver');

  // `true` marks the error as a refusal: the dispatcher sets this notification aside and retries it while its alert fires, so that it does
  // not hold up the user's other notifications.
  if (scope.locations.length > 0 && !labels.isLoaded) throw new DeliveryError('locations are not loaded yet', true);
  const isTold = (name: string): boolean => {
    const other = mirror.contacts.get(name);
    if (!other?.staffSecret) return other !== undefined;
    const user = accountOf(other, people);
    return user !== undefined && (!user.scope || scopedTo(user.scope).event(whole).length > 0);
  };
  if (state === 'firing' && rule?.destinations.length === 0 && !contactsOf(rule).some(isTold))
    throw new DeliveryError("an alert is outside its user's scope, and the rule notifies nobody else of it", true);
  return undefined;
}

/** Whether the user sees an earlier, open alert in each group that these devices have joined. */
function knowsGroup(
  { rule: name, devices, isMissing, atMs }: AlertNotification,
  scoped: Scoped,
  mirror: Mirror,
): boolean {
  const rule = mirror.rules.get(name);
  const members = [...(rule ? mirror.alertsOf(rule) : [])]
    .map(([key, alert]) => ({ ...alert, ...subjectOf(key), rule: name }))
    .filter((each) => each.group !== undefined && !each.isMissing === !isMissing && scoped.shows(each));
  const known = new Set(members.flatMap(({ group, end, firedAtMs = atMs }) => (!end && firedAtMs < atMs ? group : [])));
  const joined = members.filter(({ device }) => devices.includes(device));
  return joined.length > 0 && joined.every(({ group }) => known.has(group));
}
