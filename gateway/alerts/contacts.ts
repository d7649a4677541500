import type { SiteKeyRing } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { ALERTS } from '../../core/operations/alerts.ts';
import type { AlertContact, AlertContactRequest, AlertDestination } from '../../core/protocol/alert-rules.ts';
import { decryptDestinations, describeDestinations, encryptDestinations } from './channels/index.ts';
import { contactsOf } from './core/index.ts';
import type { Mirror } from './mirror.ts';
import { type ContactRecord, contactKey } from './records.ts';
import type { RuleBook } from './rule-book.ts';

const CONTACTS_MAX = 200;

/** Named destinations. Rules refer to them by name, so a replaced one applies to all rules, and to queued notifications. */
export class Contacts {
  readonly #book: RuleBook;
  readonly #mirror: Mirror;
  readonly #keys: SiteKeyRing;

  constructor(book: RuleBook, mirror: Mirror, keys: SiteKeyRing) {
    [this.#book, this.#mirror, this.#keys] = [book, mirror, keys];
  }

  list(): AlertContact[] {
    const views = Array.from(this.#mirror.contacts.values(), (contact) => this.#viewOf(contact));
    return views.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  destinationOf(name: string): AlertDestination | undefined {
    const contact = this.#mirror.contacts.get(name);
    return contact && decryptDestinations(contact.secret, this.#keys)[0];
  }

  /** Throws ALERT_CONTACT_CONFLICT. */
  async add({ name, destination, replace }: AlertContactRequest, by: string): Promise<AlertContact> {
    const shown = { name, label: describeDestinations([destination])[0]?.label ?? '' };
    await this.#book.update(contactKey(name), { act: ALERTS.addContact.audit, details: { ...shown, by } }, (known) => {
      if (known !== undefined && !replace) conflict(`The contact ${name} exists.`);
      if (known === undefined && this.#mirror.contacts.size >= CONTACTS_MAX)
        conflict(`A site can have at most ${CONTACTS_MAX} contacts.`);
      return { ...shown, secret: encryptDestinations([destination], this.#keys) } satisfies ContactRecord;
    });
    return this.#viewOf(shown);
  }

  /** Throws ALERT_CONTACT_UNKNOWN, ALERT_CONTACT_CONFLICT. */
  async remove(name: string, by: string): Promise<void> {
    await this.#book.checkContacts({ contacts: [name] });
    await this.#book.update(contactKey(name), { act: ALERTS.removeContact.audit, details: { name, by } }, () => {
      const rules = this.#rulesOf(name);
      if (rules.length > 0) conflict(`These rules still notify ${name}: ${rules.join(', ')}.`);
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
