import type { IncomingMessage } from 'node:http';
import { BlockList, isIP, isIPv6 } from 'node:net';
import type { AccountDirectory } from '../../auth/index.ts';

/** A removed pseudo-account whose record carries the site's `trustedProxies` to the brokers and stores, so that logins need no gateway. */
export const PROXIES_ACCOUNT = '$trusted-proxies';

export const proxiesIn = (directory: Pick<AccountDirectory, 'records'> | undefined): readonly string[] =>
  (directory?.records.get(PROXIES_ACCOUNT)?.['proxies'] as string[] | undefined) ?? [];

const familyOf = (address: string): 'ipv4' | 'ipv6' => (isIPv6(address) ? 'ipv6' : 'ipv4');

/** `proxies` are IP addresses and CIDR ranges. */
export function isTrustedProxy(proxies: readonly string[], address: string): boolean {
  const trusted = new BlockList();
  for (const proxy of proxies) {
    const [network = '', bits = isIPv6(network) ? 128 : 32] = proxy.split('/');
    trusted.addSubnet(network, Number(bits), familyOf(network));
  }
  return trusted.check(address, familyOf(address));
}

/** The client's address: the last hop that is no trusted proxy. Earlier entries of X-Forwarded-For are the client's own claims. */
export function clientAddressOf({ socket, headers }: IncomingMessage, proxies: readonly string[]): string {
  let address = socket.remoteAddress ?? 'unknown';
  for (const hop of String(headers['x-forwarded-for'] ?? '')
    .split(',')
    .reverse()) {
    if (isIP(hop.trim()) === 0 || !isTrustedProxy(proxies, address)) break;
    address = hop.trim();
  }
  return address;
}
