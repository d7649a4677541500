import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import type {
  AlertContact,
  AlertDestination,
  AlertNotification,
} from '../../../../core/protocol/alerts/alert-rules.ts';
import { contactsOf, hasNoRecipient, NOBODY } from '../../../../core/protocol/alerts/alert-selection.ts';
import { findingOf } from '../../../../core/protocol/wording/problem-text.ts';
import type { Coordinator } from '../../../cluster/coordination/index.ts';
import { type Collection, revisionOf } from '../../../collections/index.ts';
import { SETTING_KEYS } from '../../../settings/index.ts';
import { decryptDestinations } from '../channels/index.ts';
import { CONTACTS } from '../collection.ts';
import type { OutboxMirror } from '../outbox/mirror.ts';
import {
  type ContactRecord,
  contactTarget,
  type NewEvent,
  type Route,
  type Target,
  TOLD_CONTACT_KEY,
  targetsOf,
} from '../records.ts';
import type { Source } from '../source.ts';
import { accountOf, hasLeft, isScoped, type People } from './people.ts';

export interface Caller {
  username: string;
  role: string;
}

export interface ContactsOptions {
  keys: SiteKeyRing;
  group: Coordinator;
  source: Source;
  people?: People;
  /** The site's setting `notify`. */
  siteContact?: () => string | undefined;
  hasSettings?: () => boolean;
}

/** Named destinations. Rules refer to them by name, so a replaced one applies to all rules, and to queued notifications. */
export class Contacts {
  readonly #records: Collection<ContactRecord>;
  readonly #mirror: OutboxMirror;
  readonly #site: ContactsOptions;

  constructor(records: Collection<ContactRecord>, mirror: OutboxMirror, site: ContactsOptions) {
    [this.#records, this.#mirror, this.#site] = [records, mirror, site];
  }

  /** The contact that hears of the site's problems, and gets the alarms of rules without recipients. */
  get siteContact(): string | undefined {
    const { siteContact, hasSettings } = this.#site;
    return hasSettings?.() === false ? this.toldContact : this.siteContactOf(siteContact?.());
  }

  /** The site's contact when its problems were last checked. */
  get toldContact(): string | undefined {
    const record = this.#mirror.records.get(TOLD_CONTACT_KEY);
    return record && JSON.parse(record.value).name;
  }

  /** The site's contact under a value of its setting. By default, it is the first contact that may hear of everything. */
  siteContactOf(setting: string | undefined): string | undefined {
    if (setting !== undefined) return this.#isNobody(setting) ? undefined : setting;
    const { people } = this.#site;
    // An operator's contact stays the site's while the accounts are not known, as after a start, or once the user is gone.
    const isOperators = (contact: ContactRecord): boolean => {
      const account = accountOf(contact, people);
      return account ? account.role === 'operator' : contact.name === this.toldContact;
    };
    // The mirror lists contacts in the order of their creation, which a restore may lose.
    const all = [...this.#mirror.contacts.values()]
      .filter((each) => !each.isLimited || isOperators(each))
      .sort((a, b) => (a.position ?? 0) - (b.position ?? 0));
    // A removed user's contact stays the site's if there is no other, so that `findings` reports it.
    return (all.find((each) => !hasLeft(each, people)) ?? all[0])?.name;
  }

  /** Replaces the target `site` by the site's contact, and omits "nobody". */
  named(targets: readonly Target[]): Target[] {
    const site = targets.includes('site') ? this.siteContact : undefined;
    const isOmitted = (target: Target): boolean =>
      target === 'site' || (target === contactTarget(NOBODY) && this.#isNobody(NOBODY));
    return targets.filter((target) => !isOmitted(target)).concat(site === undefined ? [] : contactTarget(site));
  }

  /** Equal for targets that reach the same destination. `secret` has the destinations of their rule. */
  addressOf(target: Target, secret = ''): string {
    try {
      const [kind, name = ''] = target.split('/');
      const own = kind === 'to' ? decryptDestinations(secret, this.#site.keys)[Number(name)] : undefined;
      return JSON.stringify((kind === 'contact' ? this.destinationOf(name) : own) ?? target);
    } catch {
      // A destination that cannot be decrypted is like no other.
      return target + secret;
    }
  }

  /** A contact that already had this name keeps it. */
  #isNobody(name: string): boolean {
    return name === NOBODY && !this.#mirror.contacts.has(name);
  }

  list(caller?: Caller): AlertContact[] {
    const all = [...this.#mirror.contacts.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    const mine = caller && all.find((each) => this.isOf(each, caller));
    const { siteContact } = this;
    return all.map((each) => ({
      ...this.viewOf(each),
      ...(each === mine && { isMine: true }),
      ...(caller && each.name === siteContact && { isDefault: true }),
    }));
  }

  /**
   * Whether a contact belongs to the caller. A user who is demoted from operator to staff loses a contact made as an operator, since only a
   * staff contact (one with `isLimited`) has its notifications filtered by the user's permissions.
   */
  isOf(contact: ContactRecord, { username, role }: Caller): boolean {
    return (
      contact.user === username && (role === 'operator' || !!contact.isLimited) && !hasLeft(contact, this.#site.people)
    );
  }

  /**
   * A contact's destination for notices about the whole site. Undefined for an unknown contact, for a removed user's, and for a staff
   * contact whose user may see only part of the site (has a `scope`).
   */
  destinationOf(name: string): AlertDestination | undefined {
    const contact = this.#mirror.contacts.get(name);
    const account = contact && accountOf(contact, this.#site.people);
    if (!contact || hasLeft(contact, this.#site.people)) return undefined;
    if (contact.isLimited && (!account || account.scope)) return undefined;
    return decryptDestinations(contact.secret, this.#site.keys)[0];
  }

  /**
   * The destination for a test notification to a contact. Throws ALERT_CONTACT_UNKNOWN if the contact does not exist or a staff caller does
   * not own it, and ALERT_CONTACT_CONFLICT if its user was removed.
   */
  async testable(name: string, caller: Caller): Promise<AlertDestination> {
    const contact = await this.#records.get(name);
    if (!contact || (caller.role !== 'operator' && !this.isOf(contact, caller)))
      throw new LatticeError('ALERT_CONTACT_UNKNOWN', `There is no contact ${name}.`);
    if (this.viewOf(contact).hasLeft) conflict(`The user of ${name} was removed.`);
    return decryptDestinations(contact.secret, this.#site.keys)[0]!;
  }

  findings() {
    return [...this.#mirror.contacts.values()]
      .filter((each) => hasLeft(each, this.#site.people))
      .filter(({ name }) => name === this.siteContact || this.#rulesOf(name).length > 0)
      .map(({ name }) => findingOf('ALERT_CONTACT_UNKNOWN', { aspect: 'contact-user', contact: name }));
  }

  /**
   * Finds a rule's recipients, among its own destinations (`to/N`) and its contacts, that have the same destination as the contact `name`.
   * The rule's escalation contacts are not searched.
   */
  targetsTo(name: string, rule: Route): Target[] {
    const wanted = this.addressOf(contactTarget(name));
    const isKnown = wanted !== JSON.stringify(contactTarget(name));
    return this.named(targetsOf(rule, 0)).filter((target) => isKnown && this.addressOf(target, rule.secret) === wanted);
  }

  /** The contacts of users with a scope. While the accounts are not known, the scope is undefined, and the delivery checks it. */
  scoped() {
    const { people } = this.#site;
    const all = [...this.#mirror.contacts.values()].filter((contact) => isScoped(contact, people));
    return all.map((contact) => ({ name: contact.name, scope: accountOf(contact, people)?.scope }));
  }

  /** Decides who gets an event, so that it reaches someone even if the users that it was meant for are gone. */
  routed(event: NewEvent): NewEvent {
    return this.#withStandIn(this.#byScopes(this.#bySite(event)));
  }

  /**
   * Replaces removed users' contacts by the site's contact, or else by another operator's or a shared one, unless a remaining target gets
   * everything. With no such contact they stay, so that the delivery fails and is reported.
   */
  #withStandIn(event: NewEvent): NewEvent {
    const { people } = this.#site;
    const contactOf = (target: Target) => this.#mirror.contacts.get(target.match(/^contact\/(.*)/)?.[1] ?? '');
    const kept = event.targets.filter((target) => !hasLeft(contactOf(target) ?? {}, people));
    if (kept.length === event.targets.length) return event;
    const seesAll = (each?: ContactRecord): boolean => !!each && !hasLeft(each, people) && !isScoped(each, people);
    if (kept.some((target) => target.startsWith('to/') || seesAll(contactOf(target))))
      return { ...event, targets: kept };
    const all = [...this.#mirror.contacts.values()].filter(seesAll).sort((a, b) => (a.name < b.name ? -1 : 1));
    const standIn =
      all.find(({ name }) => name === this.siteContact) ??
      all.find((each) => accountOf(each, people)?.role === 'operator') ??
      all.find(({ isLimited }) => !isLimited);
    return standIn ? { ...event, targets: [...kept, contactTarget(standIn.name)] } : event;
  }

  /**
   * Replaces an event's target `scopes` by the contacts whose scope may cover one of its devices. If a device may have no recipient at all,
   * the site's contact is notified, and later of its recovery. Without one, a delivery to a scoped contact is refused, which `status` reports.
   */
  #byScopes(event: NewEvent): NewEvent {
    const { targets, notification: sent, unnamed = [] } = event;
    if (!targets.includes('scopes')) return event;
    const [{ source }, all, devices] = [this.#site, this.scoped(), [...sent.devices, ...unnamed]];
    const isComplete = sent.count === devices.length && devices.length > 0 && sent.facts.kind !== 'unmatched';
    const [uncovered, coveredBy] = [new Set(devices), source.coverage(sent, devices)];
    const names = all.flatMap(({ name, scope }) => {
      const covered = scope && coveredBy(scope);
      for (const device of covered ?? []) uncovered.delete(device);
      return covered?.length !== 0 || !isComplete ? name : [];
    });
    const rule = this.#mirror.rules.get(sent.rule);
    const hasOthers = rule?.destinations[0] || rule?.contacts?.some((name) => !all.some((each) => each.name === name));
    const isAlone = !hasOthers && (uncovered.size > 0 || all.length === 0);
    const fallback = isAlone ? this.siteContact : undefined;
    names.push(...[fallback ?? (isAlone ? all[0]?.name : undefined)].filter((name) => name !== undefined));
    const named = targets.filter((target) => target !== 'scopes');
    return { ...event, targets: [...new Set([...named, ...names.map(contactTarget)])], fallback };
  }

  /** Replaces an event's target `site`. An alarm's end also goes to whoever got the alarm as the site's contact. */
  #bySite(event: NewEvent): NewEvent {
    const { targets, notification } = event;
    const hasFallback = targets.includes('site') || targets.includes('scopes');
    const former = (hasFallback ? this.#fallbacksBefore(notification) : []).filter((name) =>
      this.#mirror.contacts.has(name),
    );
    const fallback = targets.includes('site') && { fallback: this.siteContact };
    return { ...event, ...fallback, targets: [...new Set([...this.named(targets), ...former.map(contactTarget)])] };
  }

  /** The contacts that got, as the site's, an alarm which this notification may end. */
  #fallbacksBefore(sent: AlertNotification): string[] {
    const isCut = ({ count, devices }: AlertNotification): boolean => count > devices.length;
    return [...(sent.state === 'resolved' ? this.#mirror.events.values() : [])]
      .filter(
        ({ fallback, notification: alarm }) =>
          fallback &&
          alarm.rule === sent.rule &&
          alarm.state === 'firing' &&
          alarm.atMs >= sent.sinceMs &&
          (isCut(alarm) || isCut(sent) || alarm.devices.some((device) => sent.devices.includes(device))),
      )
      .map(({ fallback }) => fallback as string);
  }

  /** Throws ALERT_CONTACT_UNKNOWN. */
  async check(...names: string[]): Promise<void> {
    for (const name of names)
      if (!this.#isNobody(name) && (await this.#records.get(name)) === undefined)
        throw new LatticeError('ALERT_CONTACT_UNKNOWN', `There is no contact ${name}.`);
  }

  /** Throws ALERT_CONTACT_UNKNOWN, ALERT_CONTACT_CONFLICT. */
  async remove(name: string, by: string, revision?: string): Promise<void> {
    if (this.#isNobody(name)) throw new LatticeError('ALERT_CONTACT_UNKNOWN', `There is no contact ${name}.`);
    await this.check(name);
    if ((await this.#site.group.get(SETTING_KEYS.value('notify')))?.value === JSON.stringify(name))
      conflict(`${name} hears of the site's problems. Choose another contact in the site's settings first.`);
    await this.#records.change(
      { id: name, revision },
      { act: ALERTS.removeContact.audit, details: { name, by } },
      () => {
        const rules = this.#rulesOf(name);
        if (rules.length > 0) conflict(`These rules still notify ${name}: ${rules.join(', ')}.`);
        return undefined;
      },
    );
  }

  viewOf(contact: ContactRecord): AlertContact {
    const { name, label, service, user, isLimited } = contact;
    const isGone = hasLeft(contact, this.#site.people);
    const limits = isLimited ? { staff: user, hasLeft: isGone } : isGone && { removedUser: user, hasLeft: true };
    return {
      name,
      label,
      service,
      rules: this.#rulesOf(name, isScoped(contact, this.#site.people), name === this.siteContact),
      ...limits,
      revision: revisionOf(contact, CONTACTS),
    };
  }

  /** The rules that name a contact, and optionally those that reach it by its scope or as the site's, which do not prevent its removal. */
  #rulesOf(contact: string, byScope = false, bySite = false): string[] {
    const notifies = (rule: Route) =>
      contactsOf(rule).includes(contact) || (byScope && rule.notifiesScopes) || (bySite && hasNoRecipient(rule));
    return [...this.#mirror.rules.values()].filter(notifies).map(({ name }) => name);
  }
}

export function conflict(detail: string): never {
  throw new LatticeError('ALERT_CONTACT_CONFLICT', detail);
}
