import { LatticeError } from '../../../core/base/errors/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { NOBODY } from '../../../core/protocol/alerts/alert-selection.ts';
import type { ContactServices } from '../../../core/protocol/alerts/contact-services.ts';
import { type Section, section } from '../../collections/index.ts';
import { changedServices, hasLogin, ntfyServerOf } from './contacts/contact-services.ts';
import { CONTACTS_MAX, destinationOf } from './contacts/contact-setup.ts';
import { conflict } from './contacts/contacts.ts';
import type { Notifications } from './notifications.ts';

const NO_SERVICES = { ntfy: null, mail: null, pushover: null, allowsStaff: false };
const inUse = (all: ContactServices): ContactServices => Object.fromEntries(Object.entries(all).filter(([, on]) => on));

export const contactSections = ({ setup }: Notifications): Section[] => [
  section({
    key: 'services',
    schema: ALERTS.setServices.body,
    read: async () => [inUse(await setup.saved())].filter((all) => Object.keys(all).length > 0),
    check(given, plan) {
      for (const { address } of plan.after<{ address?: { service: 'email' } }>('contacts').values())
        if (address) destinationOf({ address: { to: [], ...address } }, given);
      return inUse(changedServices({}, given));
    },
    write: (all, call) => call(ALERTS.setServices, { body: { ...NO_SERVICES, ...all } }),
    remove: (_, call) => call(ALERTS.setServices, { body: NO_SERVICES }),
    isSecret: (path, value) => /\.(password|token)$/.test(path) || (/ntfy|server/.test(path) && hasLogin(value)),
  }),
  section({
    key: 'contacts',
    follows: ['services', 'users'],
    schema: ALERTS.addContact.body.omit({ replace: true, isMine: true }),
    max: CONTACTS_MAX,
    idOf: ({ name }) => name,
    read: () => setup.declared(),
    // The first shared contact is the site's, unless the settings name another.
    order(all) {
      const first = all.find(({ user }) => !user);
      return all.toSorted((a, b) => (a === first ? -1 : b === first ? 1 : a.name < b.name ? -1 : 1));
    },
    check({ address, user, ...given }, plan, known) {
      const services = plan.after<ContactServices>('services').get('') ?? {};
      destinationOf({ ...given, address }, services);
      if (given.name === NOBODY && !known) conflict(`The name ${NOBODY} is reserved.`);
      if (user && !plan.after('users').has(user) && !setup.hasUser(user))
        throw new LatticeError('ACCOUNT_NOT_FOUND', `There is no user ${user}.`);
      const pinned = address?.service === 'ntfy' ? { server: ntfyServerOf(services), ...address } : address;
      return { ...given, address: pinned, user: user ?? known?.user };
    },
    write: (contact, call) => call(ALERTS.addContact, { body: { ...contact, replace: true } }),
    remove: ({ name }, call) => call(ALERTS.removeContact, { params: { name } }),
    // People set up their own phones, and would not notice that theirs was pruned.
    isKept: ({ name }) => setup.isPersonal(name),
    isSecret: (path, value) =>
      /\.(url|smtp|topic|userKey)$/.test(path) || (path.endsWith('.server') && hasLogin(value)),
  }),
];
