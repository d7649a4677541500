import { printResult } from '../../../core/base/command/output.ts';
import { readPassword } from '../../../core/base/command/prompter.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { ALERTS } from '../../../core/operations/alerts.ts';
import type { ContactServices, ServicesChange } from '../../../core/protocol/alerts/contact-services.ts';
import { callSite } from '../../clients/gateway-api.ts';
import type { Options } from './alerts.ts';
import { trustedIn } from './destinations.ts';

type Flag = 'ntfyServer' | 'pushoverToken' | 'mailHost' | 'mailPort' | 'mailUser' | 'from' | 'smtpCa' | 'staff';
type ServiceOptions = Options & { [Key in Flag]?: string } & {
  mailSecurity?: 'tls' | 'starttls';
  passwordStdin?: boolean;
};

export async function services(options: ServiceOptions): Promise<number> {
  const { ntfyServer, pushoverToken: token, staff } = options;
  const known = await callSite(options, ALERTS.services);
  const body = {
    ntfy: ntfyServer === 'none' ? null : ntfyServer,
    pushover: token === 'none' ? null : token ? { token } : undefined,
    mail: await mailOf(options, known.mail),
    allowsStaff: staff ? staff === 'on' : undefined,
  };
  const isChange = Object.values(body).some((each) => each !== undefined);
  const view = isChange
    ? await callSite(options, ALERTS.setServices, { query: { revision: known.revision }, body })
    : known;
  const state = (isSet: boolean): string => (isSet ? 'set up' : 'not set up');
  const text = `ntfy:      ${view.ntfy}
E-mail:    ${view.mail ? `${view.mail.host}:${view.mail.port}` : state(view.hasMail)}
Pushover:  ${state(view.hasPushover)}
Staff ${view.allowsStaff ? 'can' : 'cannot'} set their own contact.`;
  return printResult(options.json, view, text);
}

/** Merges the mail options into the saved mail settings. If the host changes, the old host's settings are not kept. */
async function mailOf(options: ServiceOptions, known: ContactServices['mail']): Promise<ServicesChange['mail']> {
  const { mailHost, mailPort, mailSecurity, mailUser, from, smtpCa, passwordStdin } = options;
  if (mailHost === 'none') return null;
  if (![mailHost, mailPort, mailSecurity, mailUser, from, smtpCa, passwordStdin].some(Boolean)) return undefined;
  const host = mailHost ?? known?.host;
  if (host === undefined) throw new LatticeError('USAGE', 'Name the mail server with --mail-host.');
  const kept = host === known?.host ? known : undefined;
  const port = mailPort === undefined ? kept?.port : Number(mailPort);
  return {
    host,
    port,
    security: mailSecurity ?? (port === kept?.port ? kept?.security : undefined),
    username: mailUser ?? kept?.username,
    password: passwordStdin ? await readPassword('Mail password') : undefined,
    from: from ?? kept?.from,
    ca: trustedIn(smtpCa) ?? kept?.ca,
  };
}
