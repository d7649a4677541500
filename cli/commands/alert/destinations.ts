import { LatticeError } from '../../../core/base/errors/index.ts';
import { certificatesIn, readPem } from '../../../core/base/files/index.ts';
import type { AlertDestination } from '../../../core/protocol/index.ts';
import type { WebhookFormat } from '../../../core/protocol/webhooks/index.ts';

export interface DestinationOptions {
  webhook?: string[];
  format?: WebhookFormat;
  email?: string[];
  smtp?: string;
  smtpCa?: string;
  from?: string;
}

export function destinationsOf({
  webhook = [],
  format,
  email,
  smtp,
  smtpCa,
  from,
}: DestinationOptions): AlertDestination[] {
  if (format !== undefined && webhook.length === 0) throw new LatticeError('USAGE', '--format needs --webhook.');
  if (email === undefined && ((from ?? smtpCa) !== undefined || smtp !== process.env['LATTICE_SMTP_URL']))
    throw new LatticeError('USAGE', '--smtp, --smtp-ca and --from need --email.');
  const webhooks = webhook.map((url): AlertDestination => ({ channel: 'webhook', url, format }));
  if (email === undefined) return webhooks;
  if (smtp === undefined) throw new LatticeError('USAGE', '--email needs a mail server: --smtp or LATTICE_SMTP_URL.');
  return [...webhooks, { channel: 'email', to: email, smtp, from, ca: trustedIn(smtpCa) }];
}

/** Reads only the certificates from the --smtp-ca file, since a server's PEM file may also hold its private key. */
export function trustedIn(smtpCa: string | undefined): string | undefined {
  const ca = smtpCa && certificatesIn(readPem(smtpCa)).join('');
  if (ca === '') throw new LatticeError('CERTIFICATE_INVALID', `${smtpCa} has no certificate.`);
  return ca;
}
