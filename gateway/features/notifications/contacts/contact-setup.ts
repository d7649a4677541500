import { decryptSecret, encryptSecret } from '../../../../core/auth/index.ts';
import { LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import type {
  AlertContact,
  AlertContactRequest,
  AlertTestResult,
} from '../../../../core/protocol/alerts/alert-rules.ts';
import { NOBODY } from '../../../../core/protocol/alerts/alert-selection.ts';
import type {
  ContactAddress,
  ContactServices,
  ServicesView,
} from '../../../../core/protocol/alerts/contact-services.ts';
import { NTFY_SERVER, shownServer } from '../../../../core/protocol/webhooks/index.ts';
import { type Collections, recordIn, revisionOf } from '../../../collections/index.ts';
import { decryptDestinations, describeDestinations, encryptDestinations, type sendTo } from '../channels/index.ts';
import { CONTACT_SERVICES, CONTACTS } from '../collection.ts';
import type { OutboxMirror } from '../outbox/mirror.ts';
import { type ContactRecord, SERVICES_KEY } from '../records.ts';
import { changedServices, destinationAt, ntfyServerOf, servicesView } from './contact-services.ts';
import { type Caller, type Contacts, type ContactsOptions, conflict } from './contacts.ts';
import { assertUser, hasLeft, removalOf } from './people.ts';

export const CONTACTS_MAX = 200;
/** The rate limit on test notifications, so that a staff member cannot use up the site's quota at a notification service. */
const TESTS = { max: 10, perMs: 3_600_000 };
const PURPOSE = 'alert-destinations';

type Reach = Pick<AlertContactRequest, 'address' | 'destination'>;

interface Options extends ContactsOptions {
  site: string;
  clock: Clock;
  mirror: OutboxMirror;
  collections: Collections;
  contacts: Contacts;
  sender: { send: typeof sendTo };
  signal: AbortSignal;
}

/**
 * Saves and tests contacts and the site's notification services (mail, ntfy, Pushover). Each contact stores its whole destination, since a phone
 * stays subscribed to its ntfy server, and needs that server's login, after the site has chosen another.
 */
export class ContactSetup {
  readonly #options: Options;
  #tests: { username: string; untilMs: number }[] = [];

  constructor(options: Options) {
    this.#options = options;
  }

  async services({ role }: Caller): Promise<ServicesView> {
    const saved = await this.#options.collections.of(CONTACT_SERVICES).get();
    return { ...servicesView(this.#decrypted(saved), role === 'operator'), revision: revisionOf(saved) };
  }

  /** Whether staff may set up their own contacts. It reads this gateway's cached copy, so use it only for display. */
  get allowsStaff(): boolean {
    return this.#servicesIn(this.#options.mirror.records.get(SERVICES_KEY)).allowsStaff === true;
  }

  /**
   * Saves the services' settings, then updates each contact's copy of them. Each contact gets its own transaction, since a single one could
   * exceed the size limit. Throws USAGE, ALERT_CONTACT_CONFLICT.
   */
  async setServices(change: ContactServices, by: string, revision?: string): Promise<ServicesView> {
    const { collections, keys, mirror } = this.#options;
    for (const { name, service } of mirror.contacts.values())
      if (service && service !== 'ntfy' && change[service === 'email' ? 'mail' : service] === null)
        conflict(`The contact ${name} still uses this service.`);
    const details = { changed: Object.keys(change), allowsStaff: change.allowsStaff ?? null, by };
    const saved = await collections
      .of(CONTACT_SERVICES)
      .change({ id: '', revision }, { act: ALERTS.setServices.audit, details }, (known) => ({
        secret: encryptSecret(PURPOSE, changedServices(this.#decrypted(known), change), keys),
      }));
    for (const name of [...mirror.contacts.keys()])
      await collections.of(CONTACTS).transact(async (draft, entryOf) => {
        const [known, services] = [await draft.get(name), this.#servicesIn(await entryOf(SERVICES_KEY))];
        const address = decryptSecret(PURPOSE, known?.address ?? '', keys) as ContactAddress | undefined;
        // Skips an ntfy contact on a different server, since its phone stays subscribed to the server that it was set up with.
        if (!known || !address || (address.service === 'ntfy' && address.server !== ntfyServerOf(services))) return;
        const { label, secret } = this.#stored({ address }, services, false);
        draft.set(name, { ...known, label, secret });
      });
    return { ...servicesView(this.#decrypted(saved), true), revision: revisionOf(saved) };
  }

  /** Throws USAGE, ALERT_CONTACT_CONFLICT, ACCOUNT_NOT_FOUND, and for staff OPERATOR_REQUIRED. */
  async add(request: AlertContactRequest, caller: Caller, revision?: string): Promise<AlertContact> {
    const { collections, contacts, mirror, people } = this.#options;
    const [{ name, replace, isMine }, by, isStaff] = [request, caller.username, caller.role !== 'operator'];
    if (request.user && isStaff) throw new LatticeError('OPERATOR_REQUIRED', 'Only operators set contacts for others.');
    if (request.user && isMine) throw new LatticeError('USAGE', "A contact is either yours or another user's.");
    if (request.user) assertUser(request.user, people);
    const owner = isMine ? by : request.user;
    const reach = isStaff || replace || mirror.contacts.size > 0 ? request : await this.#sharingServer(request, by);
    const record = await collections.of(CONTACTS).transact(async (draft, entryOf) => {
      const [known, services] = [await draft.get(name, revision), this.#servicesIn(await entryOf(SERVICES_KEY))];
      assertAllowed(request, services, caller);
      if (known && (!replace || (isStaff && !contacts.isOf(known, caller)))) conflict(`The contact ${name} exists.`);
      if (!known && name === NOBODY) conflict(`The name ${NOBODY} is reserved.`);
      if (!known && mirror.contacts.size >= CONTACTS_MAX) conflict(`A site can have at most ${CONTACTS_MAX} contacts.`);
      const kept = owner || (known && hasLeft(known, people)) ? undefined : known;
      // A contact that is named after a user ends with that user.
      const user = owner ?? kept?.user ?? people?.accounts().users.get(name)?.username;
      const stored = this.#stored(reach, services, isStaff || !!request.user || !!kept?.isLimited);
      const userRemovedMs = kept?.user ? kept.userRemovedMs : removalOf(user ?? '', people);
      const position = known
        ? known.position
        : 1 + Math.max(0, ...[...mirror.contacts.values()].map((each) => each.position ?? 0));
      const next = { name, position, ...stored, user, userRemovedMs };
      draft.act = { act: ALERTS.addContact.audit, details: { name, label: stored.label, ...(user && { user }), by } };
      draft.set(name, next);
      return next;
    });
    return contacts.viewOf(record);
  }

  /** The contacts as they were requested, with their secrets, in the order of their creation. */
  async declared(): Promise<(Reach & { name: string; user?: string | undefined })[]> {
    const { collections, keys } = this.#options;
    const all = [...(await collections.of(CONTACTS).read()).records.values()];
    all.sort((a, b) => (a.position ?? 0) - (b.position ?? 0));
    return all.map(({ name, secret, isLimited, user, ...saved }) => {
      const address = decryptSecret(PURPOSE, saved.address ?? '', keys) as ContactAddress | undefined;
      const reach = address ? { address } : { destination: decryptDestinations(secret, keys)[0] };
      return { name, ...reach, user: isLimited ? user : undefined };
    });
  }

  hasUser(username: string): boolean {
    return this.#options.people?.accounts().users.has(username) === true;
  }

  isPersonal(name: string): boolean {
    const contact = this.#options.mirror.contacts.get(name);
    return contact?.user !== undefined && !hasLeft(contact, this.#options.people);
  }

  /** Creates or replaces the caller's own contact. The result omits the rules that notify it, as the caller may lack access to them. */
  async setOwn(address: ContactAddress, caller: Caller): Promise<AlertContact> {
    const { records } = await this.#options.collections.of(CONTACTS).read();
    const own = [...records.values()].find((each) => this.#options.contacts.isOf(each, caller));
    const stem =
      caller.username
        .match(/[a-z\d]+/gi)
        ?.join('-')
        .slice(0, 56) ?? 'user';
    let name = own?.name ?? stem;
    for (let copy = 2; !own && records.has(name); copy++) name = `${stem}-${copy}`;
    return { ...(await this.add({ name, address, isMine: true, replace: !!own }, caller)), rules: [] };
  }

  /** Sends a test notification to the saved contact `name` or, without a name, to the destination given in the request. */
  async test({ name, ...reach }: Reach & { name?: string | undefined }, caller: Caller): Promise<AlertTestResult> {
    const { collections, contacts, sender, signal, site, clock } = this.#options;
    const services = await this.saved();
    assertAllowed(reach, services, caller);
    if (caller.role !== 'operator') this.#countTest(caller);
    const to = name === undefined ? destinationOf(reach, services) : await contacts.testable(name, caller);
    const destination = name ?? describeDestinations([to])[0]?.label ?? '';
    const act = { act: ALERTS.testContact.audit, details: { destination, by: caller.username } };
    await collections.of(CONTACT_SERVICES).change('', act, (known) => known);
    const atMs = Math.floor(clock.wallMs());
    const about = { site, rule: 'Lattice', when: 'test', device: site, devices: [], count: 0, atMs, sinceMs: atMs };
    const summary = `This is a test. Alarms from ${site} will arrive here.`;
    const sent = sender.send(
      to,
      { ...about, id: `test-${atMs}`, state: 'test', summary, facts: { kind: 'notice' } },
      signal,
    );
    const reason = await sent.then(() => undefined, messageOf);
    return { results: [{ destination, ok: reason === undefined, reason }] };
  }

  /** Makes the first contact's own ntfy server the site's. The site keeps its login, so that this can be changed in one place. */
  async #sharingServer(reach: Reach, by: string): Promise<Reach> {
    const { address } = reach;
    if (address?.service !== 'ntfy' || !address.server || address.server === NTFY_SERVER) return reach;
    if ((await this.saved()).ntfy) return reach;
    await this.setServices({ ntfy: address.server }, by);
    return { ...reach, address: { ...address, server: shownServer(address.server) } };
  }

  #countTest({ username }: Caller): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#tests = this.#tests.filter(({ untilMs }) => nowMs < untilMs);
    if (this.#tests.filter((each) => each.username === username).length >= TESTS.max)
      throw new LatticeError('QUOTA_EXCEEDED', `You can send ${TESTS.max} tests an hour.`);
    this.#tests.push({ username, untilMs: nowMs + TESTS.perMs });
  }

  #stored(reach: Reach, services: ContactServices, isLimited: boolean): Omit<ContactRecord, 'name'> {
    const [{ keys }, { address }, destinations] = [this.#options, reach, [destinationOf(reach, services)]];
    const secret = encryptDestinations(destinations, keys);
    const pinned = address?.service === 'ntfy' ? { server: ntfyServerOf(services), ...address } : address;
    return {
      label: describeDestinations(destinations)[0]?.label ?? '',
      secret,
      ...(isLimited && { isLimited }),
      ...(pinned && { service: pinned.service, address: encryptSecret(PURPOSE, pinned, keys) }),
    };
  }

  async saved(): Promise<ContactServices> {
    return this.#decrypted(await this.#options.collections.of(CONTACT_SERVICES).get());
  }

  #servicesIn(entry: { value: string } | undefined): ContactServices {
    return this.#decrypted(entry && recordIn(CONTACT_SERVICES, entry.value));
  }

  #decrypted(record: { secret: string } | undefined): ContactServices {
    return (record && decryptSecret(PURPOSE, record.secret, this.#options.keys)) ?? {};
  }
}

export function destinationOf({ address, destination }: Reach, services: ContactServices) {
  if (address && !destination) return destinationAt(address, services);
  if (destination && !address) return destination;
  throw new LatticeError('ALERT_RULE_INVALID', 'destination: give either this or an address.');
}

function assertAllowed({ address, destination }: Reach, services: ContactServices, { role }: Caller): void {
  if (role === 'operator') return;
  if (!services.allowsStaff) throw new LatticeError('OPERATOR_REQUIRED', 'Only operators set contacts at this site.');
  if (destination || (address?.service === 'ntfy' && address.server && address.server !== ntfyServerOf(services)))
    throw new LatticeError('OPERATOR_REQUIRED', "Staff can use only the site's services.");
}
