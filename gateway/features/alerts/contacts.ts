import { isDeepStrictEqual } from 'node:util';
import type { SiteKeyRing } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import type { AlertContact, AlertContactRequest, AlertDestination } from '../../../core/protocol/alert-rules.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';
import type { Collection } from '../../collections/index.ts';
import { SETTING_KEYS } from '../../settings/index.ts';
import { decryptDestinations, describeDestinations, encryptDestinations } from './channels/index.ts';
import { contactsOf, type Rule } from './core/index.ts';
import type { Mirror } from './mirror.ts';
import { type ContactRecord, contactTarget, type Target } from './records.ts';

const CONTACTS_MAX = 200;

/** Named destinations. Rules refer to them by name, so a replaced one applies to all rules, and to queued notifications. */
export class Contacts {
  readonly #records: Collection<ContactRecord>;
  readonly #mirror: Mirror;
  readonly #keys: SiteKeyRing;
  readonly #group: Coordinator;

  constructor(records: Collection<ContactRecord>, mirror: Mirror, keys: SiteKeyRing, group: Coordinator) {
    [this.#records, this.#mirror, this.#keys, this.#group] = [records, mirror, keys, group];
  }

  list(): AlertContact[] {
    const views = Array.from(this.#mirror.contacts.values(), (contact) => this.#viewOf(contact));
    return views.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  destinationOf(name: string): AlertDestination | undefined {
    const contact = this.#mirror.contacts.get(name);
    return contact && decryptDestinations(contact.secret, this.#keys)[0];
  }

  /** The targets through which a rule reaches a contact's destination from the start, under any name. */
  targetsTo(name: string, { secret, contacts = [] }: Rule): Target[] {
    try {
      const wanted = this.destinationOf(name);
      const own = decryptDestinations(secret, this.#keys).flatMap((each, at): Target[] =>
        isDeepStrictEqual(each, wanted) ? [`to/${at}`] : [],
      );
      return [
        ...own,
        ...contacts.filter((each) => isDeepStrictEqual(this.destinationOf(each), wanted)).map(contactTarget),
      ];
    } catch {
      // A destination that cannot be decrypted reaches nobody.
      return [];
    }
  }

  /** Throws ALERT_CONTACT_UNKNOWN. */
  async check(...names: string[]): Promise<void> {
    for (const name of names)
      if ((await this.#records.get(name)) === undefined)
        throw new LatticeError('ALERT_CONTACT_UNKNOWN', `There is no contact ${name}.`);
  }

  /** Throws ALERT_CONTACT_CONFLICT. */
  async add({ name, destination, replace }: AlertContactRequest, by: string): Promise<AlertContact> {
    const shown = { name, label: describeDestinations([destination])[0]?.label ?? '' };
    await this.#records.change(name, { act: ALERTS.addContact.audit, details: { ...shown, by } }, (known) => {
      if (known !== undefined && !replace) conflict(`The contact ${name} exists.`);
      if (known === undefined && this.#mirror.contacts.size >= CONTACTS_MAX)
        conflict(`A site can have at most ${CONTACTS_MAX} contacts.`);
      return { ...shown, secret: encryptDestinations([destination], this.#keys) };
    });
    return this.#viewOf(shown);
  }

  /** Throws ALERT_CONTACT_UNKNOWN, ALERT_CONTACT_CONFLICT. */
  async remove(name: string, by: string): Promise<void> {
    await this.check(name);
    if ((await this.#group.get(SETTING_KEYS.value('notify')))?.value === JSON.stringify(name))
      conflict(`${name} hears of the site's problems. Choose another contact in the site's settings first.`);
    await this.#records.change(name, { act: ALERTS.removeContact.audit, details: { name, by } }, () => {
      const rules = this.#rulesOf(name);
      if (rules.length > 0) conflict(`These rules still notify ${name}: ${rules.join(', ')}.`);
      return undefined;
    });
  }

  #viewOf({ name, label }: Omit<ContactRecord, 'secret'>): AlertContact {
    return { name, label, rules: this.#rulesOf(name) };
  }

  #rulesOf(contact: string): string[] {
    return [...this.#mirror.rules.values()].flatMap((rule) => (contactsOf(rule).includes(contact) ? rule.name : []));
  }
}

function conflict(detail: string): never {
  throw new LatticeError('ALERT_CONTACT_CONFLICT', detail);
}
