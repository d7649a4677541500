import { issuerOf } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import { hubKeyOf } from '../../../core/hub/cipher.ts';
import { formatToken, idOf, newSecret } from '../../../core/hub/token.ts';
import { hostOf, isLoopback, tlsUrl, withHost } from '../../../core/net/index.ts';
import { HUB } from '../../../core/operations/hub.ts';
import { adminAccess } from '../../api/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { Members } from './members.ts';

const URLS_MAX = 8;

type Given = Needs<'admin' | 'authority' | 'collections' | 'currentAuthority' | 'devices' | 'state'>;

export async function invite(
  site: Given,
  { name, validMs, replace, quota, urls: given }: Output<typeof HUB.invite, 'body'>,
  actor: Record<string, string>,
  members = new Members(site),
): Promise<Output<typeof HUB.invite, 'response'>> {
  const { config, clock, devices } = site;
  const urls = given.length > 0 ? given : ownUrls(site);
  if (urls.length === 0) refuse('Give the address at which sites reach this hub.');
  if (name === config.site) refuse(`${name} is this hub's own name; choose another.`);
  const secret = newSecret();
  const invitedMs = Math.round(clock.wallMs());
  const expiresMs = invitedMs + Math.round(validMs);
  await members.change(name, { act: HUB.invite.audit, details: { expiresMs, replace, ...actor } }, (old) => {
    if (old === undefined && devices.ofAllSites().some((device) => device.site === name))
      refuse(`Devices of this hub already report under the site name ${name}; choose another.`);
    if (old !== undefined && !replace) throw new LatticeError('HUB_SITE_EXISTS', `${name} is already ${old.state}.`);
    const id = idOf(secret);
    const wasConnected = old?.state === 'invited' ? old.wasConnected : old?.state === 'connected';
    return {
      name,
      id,
      state: 'invited',
      wasConnected,
      invitedMs,
      expiresMs,
      quota: { ...old?.quota, ...quota },
      replaces: old?.id,
      ...issuerOf(actor['by'] ?? '', site.authority),
    };
  });
  const token = formatToken({ name, urls, secret, hubKey: hubKeyOf(config.siteKey).publicKey.toString('base64url') });
  return { name, token, urls, expiresMs, warnings: warningsOf(urls, config.http.host) };
}

function warningsOf(urls: string[], listenHost: string): string[] {
  const isLocal = urls.every((url) => isLoopback(hostOf(url)));
  if (!isLoopback(listenHost)) return isLocal ? ['Only a site on this machine can reach this address.'] : [];
  const who = isLocal ? 'a site' : 'a reverse proxy';
  return [
    `This hub listens only on loopback, so only ${who} on this machine can reach it. For other machines, start it with \`lattice serve --listen 0.0.0.0\`, and invite the site again.`,
  ];
}

/** The URLs at which sites can reach the hub's nodes, starting with this node's. */
function ownUrls({ config }: Needs): string[] {
  const { gateways, deviceHosts: [host] = [] } = adminAccess(config).describe();
  return gateways.slice(0, URLS_MAX).map(({ id, http }) => {
    const url = host && (id === config.id || isLoopback(hostOf(http))) ? withHost(http, host) : http;
    return config.tls?.siteDir || config.tls?.certFile ? tlsUrl(url) : url;
  });
}

function refuse(reason: string): never {
  throw new LatticeError('USAGE', reason);
}
