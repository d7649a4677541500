import type { TLSSocket } from 'node:tls';
import { type Authenticator, type Identity, isProcessName, mayChangeSite } from '../../auth/index.ts';
import { isLoopback } from '../hosts.ts';
import { remoteTlsUrl } from '../tls-urls.ts';
import { isTrustedProxy, proxiesIn } from './trusted-proxies.ts';

/*
 * From another machine, a login that can change the site needs TLS. Refusing it cannot unsend the password, but it keeps a script from
 * sending it in the clear for years. Devices and readers are exempt, since many of them have no TLS.
 */

/** An accepted socket, with or without TLS. */
export type Peer = { [Key in 'remoteAddress' | 'localAddress' | 'encrypted']?: TLSSocket[Key] | undefined };

/** Whether a connection crosses the network unencrypted. A trusted proxy is responsible for its own clients' encryption. */
export function isExposed({ encrypted, remoteAddress = '', localAddress }: Peer, proxies: readonly string[]): boolean {
  const address = remoteAddress.replace(/^::ffff:/, '');
  return !encrypted && !isLoopback(address) && remoteAddress !== localAddress && !isTrustedProxy(proxies, address);
}

/**
 * Whether to refuse a login for its lack of TLS. Call it after the password check, so that the refusal reveals no name or role. A
 * part without a certificate has no TLS to ask for, and the mesh's own processes connect as their configuration says.
 */
export function needsTls({ hasTls, directory }: Authenticator, identity: Identity, peer: Peer | undefined): boolean {
  if (!hasTls || peer === undefined || !mayChangeSite(identity) || isProcessName(identity.username)) return false;
  return isExposed(peer, proxiesIn(directory));
}

/** For a client that has no list of the site's users: the URL to use, with TLS to another machine if the login is known to need it. */
export function urlForLogin(url: string, login: { username?: string | undefined; role?: unknown }): string {
  return login.username === 'operator' || mayChangeSite(login) ? remoteTlsUrl(url) : url;
}
