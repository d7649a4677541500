import { z } from 'zod';
import type { Declaration } from '../../collections/index.ts';
import { type ContactRecord, contactKey, SERVICES_KEY } from './records.ts';

export const CONTACTS: Declaration<ContactRecord> = {
  name: 'contact',
  prefix: contactKey(''),
  // Loose, since it checks only the fields that every contact has.
  schema: z.looseObject({ name: z.string(), label: z.string(), secret: z.string() }),
};

export const CONTACT_SERVICES: Declaration<{ secret: string }> = {
  name: 'services for contacts',
  prefix: SERVICES_KEY,
  schema: z.object({ secret: z.string() }),
  auditsUnchanged: true,
};
