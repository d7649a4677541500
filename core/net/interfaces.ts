import { readFileSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { isLoopback, isWildcard } from './hosts.ts';

export interface InterfaceAddress {
  /** The interface, for example eth0. */
  name: string;
  address: string;
  hasDefaultRoute: boolean;
}

/**
 * Host-only container bridges, which are not advertised: many machines have the same address on them, and their guests reach the
 * host's other addresses too.
 */
const CONTAINER_BRIDGE = /^(docker\d|br-[\da-f]{12}$|virbr\d|lx[cd]br\d|podman\d|cni)/;
/** IPv6 link-local addresses are skipped, because they need a zone index, which differs on every machine. */
const IPV6_LINK_LOCAL = /^fe[89ab][\da-f]:/;

/** Whether an interface has the name of a VPN's. */
export const isTunnel = (name: string): boolean => /^(tailscale|wg|u?tun|tap|zt|nebula|wt\d|vpn)/.test(name);

/** keepalived gives the site's floating address this label, which Linux reports in place of the interface's name. */
export const FLOATING_LABEL = 'lattice:float';

/** The addresses of this machine's active interfaces, except loopback and IPv6 link-local ones and the floating address. */
export function interfaceAddresses(): InterfaceAddress[] {
  // Fall back to empty results, because only Linux has /proc/net/route, and a sandbox may forbid listing the interfaces.
  const routes = orElse(() => readFileSync('/proc/net/route', 'utf8'), '');
  const defaultRoute = /^(\S+)\t0{8}(?:\t\S+){5}\t0{8}\t/m.exec(routes)?.[1];
  return Object.entries(orElse(networkInterfaces, {})).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ address }) => !isLoopback(address) && !IPV6_LINK_LOCAL.test(address) && name !== FLOATING_LABEL)
      .map(({ address }) => ({ name, address, hasDefaultRoute: name === defaultRoute })),
  );
}

/**
 * The hosts at which clients can reach a listener, the likeliest first: IPv4 before IPv6, a LAN before a VPN, and the interface with the default
 * route before the others. Empty for a wildcard on a machine without a network.
 */
export function reachableHosts(listenHost: string, interfaces: readonly InterfaceAddress[]): string[] {
  if (!isWildcard(listenHost)) return [listenHost];
  const served = interfaces.filter(({ address }) => !isIPv4(listenHost) || isIPv4(address));
  const external = served.filter(({ name }) => !CONTAINER_BRIDGE.test(name));
  const rank = ({ name, address, hasDefaultRoute }: InterfaceAddress): number =>
    (address.startsWith('169.254.') ? 8 : 0) +
    (isIPv4(address) ? 0 : 4) +
    (isTunnel(name) ? 2 : 0) +
    (hasDefaultRoute ? 0 : 1);
  const ranked = (external.length > 0 ? external : served).toSorted((a, b) => rank(a) - rank(b));
  return [...new Set(ranked.map(({ address }) => address))];
}

export interface Ipv4Address {
  name: string;
  address: string;
  /** The address with its prefix length. */
  cidr: string;
  isFloating: boolean;
}

/** This machine's IPv4 addresses except loopback, including the floating address while it is here. */
export function ipv4Addresses(): Ipv4Address[] {
  return Object.entries(orElse(networkInterfaces, {})).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ address }) => isIPv4(address) && !isLoopback(address))
      .map(({ address, cidr }) => ({
        name,
        address,
        cidr: cidr ?? `${address}/32`,
        isFloating: name === FLOATING_LABEL,
      })),
  );
}

/** The first other address whose subnet contains an IPv4 address. `isReserved` marks the network and broadcast addresses. */
export function subnetOf(
  address: string,
  interfaces: readonly Ipv4Address[],
): (Ipv4Address & { isReserved: boolean }) | undefined {
  const numberOf = (text: string): number => text.split('.').reduce((sum, byte) => sum * 256 + Number(byte), 0);
  for (const each of interfaces) {
    const size = 2 ** (32 - Number(each.cidr.split('/')[1]));
    const offset = numberOf(address) - Math.floor(numberOf(each.address) / size) * size;
    if (size > 1 && offset >= 0 && offset < size) return { ...each, isReserved: offset === 0 || offset === size - 1 };
  }
  return undefined;
}

function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}
