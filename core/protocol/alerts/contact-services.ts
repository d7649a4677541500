import { z } from 'zod';
import { recordSchema } from '../records.ts';
import { NTFY_TOPIC } from '../webhooks/index.ts';
import { MAIL_PORT, mailSecurityOf } from './alert-selection.ts';

const server = z.url({ protocol: /^https?$/, error: 'must be an address such as https://ntfy.example.com' }).max(500);
const email = z.email('must be an e-mail address').max(254);
const pushoverKey = z.string().regex(/^[A-Za-z\d]{30}$/, 'must be 30 letters and digits');

export const certificatesSchema = z
  .string()
  .max(8_000)
  .regex(/^(?:\s*-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----)+\s*$/, 'must be PEM certificates');

/** Where a person receives notifications: an ntfy topic, e-mail addresses or a Pushover user key. */
export const contactAddressSchema = z
  .discriminatedUnion('service', [
    z.strictObject({
      service: z.literal('ntfy'),
      topic: z.string().regex(NTFY_TOPIC, 'must be lattice- and 20 random lowercase letters or digits'),
      server: server.optional().describe("Default: the site's. Staff cannot name another."),
    }),
    z.strictObject({ service: z.literal('email'), to: z.array(email).min(1).max(10) }),
    z.strictObject({ service: z.literal('pushover'), userKey: pushoverKey }),
  ])
  .meta({ id: 'ContactAddress' });
export type ContactAddress = z.output<typeof contactAddressSchema>;

const mail = {
  host: z.string().regex(/^(?:[\w.-]{1,253}|\[[\da-f:]{2,39}\])$/i, 'must be a name such as smtp.example.com'),
  port: z.int().min(1).max(65_535),
  security: z.enum(['tls', 'starttls']),
  username: z.string().max(254).optional(),
  from: email.optional(),
  ca: certificatesSchema.optional(),
};
const password = z.string().max(256).optional().describe('Default: the saved one, for the same server and username.');

/** Absent settings are kept, and null removes one. */
export const servicesChangeSchema = z.strictObject({
  ntfy: server.nullish(),
  mail: z
    .strictObject({
      ...mail,
      port: mail.port.default(MAIL_PORT),
      security: mail.security.optional().describe('Default: `tls` on port 465, otherwise `starttls`.'),
      password,
    })
    .transform((given) => ({ ...given, security: given.security ?? mailSecurityOf(given.port) }))
    .nullish(),
  pushover: z.strictObject({ token: pushoverKey, server: server.optional() }).nullish(),
  allowsStaff: z.boolean().optional().describe('Whether staff may set their own contact.'),
});
export type ServicesChange = z.input<typeof servicesChangeSchema>;
export type ContactServices = z.output<typeof servicesChangeSchema>;

export const servicesViewSchema = recordSchema('ContactServices', {
  ntfy: z.string(),
  hasNtfyLogin: z.boolean().optional().describe('`ntfy` omits a login or token. Only for operators.'),
  mail: z.object(mail).optional().describe('Only for operators.'),
  hasMail: z.boolean(),
  hasPushover: z.boolean(),
  allowsStaff: z.boolean(),
});
export type ServicesView = z.output<typeof servicesViewSchema>;
