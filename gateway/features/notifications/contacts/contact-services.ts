import { LatticeError } from '../../../../core/base/errors/index.ts';
import type {
  ContactAddress,
  ContactServices,
  ServicesView,
} from '../../../../core/protocol/alerts/contact-services.ts';
import type { AlertDestination } from '../../../../core/protocol/index.ts';
import { NTFY_SERVER, shownServer } from '../../../../core/protocol/webhooks/index.ts';

const PUSHOVER_SERVER = 'https://api.pushover.net';

export const ntfyServerOf = ({ ntfy }: ContactServices): string => shownServer(ntfy ?? NTFY_SERVER);

/** Whether a server's URL has a part that `shownServer` omits. */
export const hasLogin = (url?: string | null): boolean => /@|\?./.test(url ?? '');

export function servicesView(services: ContactServices, isOperator: boolean): ServicesView {
  const { mail, pushover, allowsStaff = false } = services;
  const login = isOperator && hasLogin(services.ntfy) && { hasNtfyLogin: true };
  const view = { ntfy: ntfyServerOf(services), ...login, hasMail: !!mail, hasPushover: !!pushover, allowsStaff };
  if (!mail || !isOperator) return view;
  const { password: _password, ...shown } = mail;
  return { ...view, mail: shown };
}

/**
 * Applies a change to the settings of the notification services, such as mail. The saved mail password is not reused for another server,
 * which could steal it. Throws USAGE.
 */
export function changedServices(known: ContactServices, change: ContactServices): ContactServices {
  const { mail } = change;
  if (mail?.password && !mail.username) throw new LatticeError('USAGE', 'The username is missing.');
  if (!mail?.username || mail.password) return { ...known, ...change };
  if ((['host', 'port', 'username', 'ca'] as const).some((key) => mail[key] !== known.mail?.[key]))
    throw new LatticeError('USAGE', 'The password is needed for a new mail server or username.');
  return { ...known, ...change, mail: { ...mail, password: known.mail?.password } };
}

/** Throws USAGE if the site has not set up the service. */
export function destinationAt(address: ContactAddress, services: ContactServices): AlertDestination {
  if (address.service === 'ntfy') {
    const own = address.server === ntfyServerOf(services) ? undefined : address.server;
    const url = new URL(own ?? services.ntfy ?? NTFY_SERVER);
    url.pathname = `${url.pathname.replace(/\/+$/, '')}/${address.topic}`;
    return { channel: 'webhook', format: 'ntfy', url: url.href };
  }
  if (address.service === 'pushover') {
    const { token, server = PUSHOVER_SERVER } = services.pushover ?? missing('Pushover token');
    const url = `${shownServer(server)}/1/messages.json?token=${token}&user=${address.userKey}`;
    return { channel: 'webhook', format: 'pushover', url };
  }
  const { host, port, security, username, password = '', from, ca } = services.mail ?? missing('mail server');
  const login = username ? `${encodeURIComponent(username)}:${encodeURIComponent(password)}@` : '';
  const smtp = `${security === 'tls' ? 'smtps' : 'smtp'}://${login}${host}:${port}`;
  return { channel: 'email', to: address.to, smtp, from, ca };
}

function missing(what: string): never {
  throw new LatticeError('USAGE', `The site has no ${what}. Set one with \`lattice alert contact services\`.`);
}
