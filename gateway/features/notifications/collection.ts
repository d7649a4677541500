import { z } from 'zod';
import type { Declaration } from '../../collections/index.ts';
import { type ContactRecord, contactKey, SERVICES_KEY } from './records.ts';

export const CONTACTS: Declaration<ContactRecord> = {
  name: 'contact',
  prefix: contactKey(''),
  // Loose, since it checks only the fields that every contact has.
  schema: z.looseObject({ name: z.string(), label: z.string(), secret: z.string() }),
  // With an address, the destination follows from the site's services.
  configurationOf: ({ name, user, isLimited, address, secret }) => ({ name, user, isLimited, to: address ?? secret }),
};

export const CONTACT_SERVICES: Declaration<{ secret: string }> = {
  name: 'services for contacts',
  prefix: SERVICES_KEY,
  schema: z.object({ secret: z.string() }),
  auditsUnchanged: true,
};
