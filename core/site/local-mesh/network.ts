import { lookup } from 'node:dns/promises';
import { isIP, isIPv4 } from 'node:net';
import { LatticeError } from '../../base/errors/index.ts';
import {
  type InterfaceAddress,
  interfaceAddresses,
  isLoopback,
  isWildcard,
  parseHost,
  reachableHosts,
} from '../../net/index.ts';

/** `--listen` and `--advertise`. */
export interface NetworkChoice {
  listen?: string | undefined;
  advertise?: string | undefined;
}

export interface MeshNetwork extends NetworkChoice {
  listen: string;
  /** The resolved `listen` address; it may be a wildcard. */
  bindAddress: string;
  /** Where devices connect, the likeliest first; never empty. */
  deviceHosts: string[];
  /** The site's address, which is on this machine only at times. */
  floatingAddress?: string | undefined;
}

export interface Machine {
  interfaces: () => InterfaceAddress[];
  /** The addresses of a host name; none if it does not resolve. */
  resolve: (name: string) => Promise<string[]>;
}

export const LOOPBACK = '127.0.0.1';

export const thisMachine: Machine = {
  interfaces: interfaceAddresses,
  resolve: async (name) => (await lookup(name, { all: true }).catch(() => [])).map(({ address }) => address),
};

/** Validates the options and resolves their addresses. Throws USAGE. */
export async function resolveNetwork(choice: NetworkChoice, machine: Machine): Promise<MeshNetwork> {
  const listen = checkedHost('--listen', choice.listen ?? LOOPBACK);
  const bindAddress = await bindAddressOf(listen, machine);
  if (choice.advertise === undefined) {
    const hosts = reachableHosts(bindAddress, machine.interfaces());
    return { listen, bindAddress, deviceHosts: hosts.length > 0 ? hosts : [LOOPBACK] };
  }
  const advertise = checkedHost('--advertise', choice.advertise);
  if (isWildcard(advertise)) {
    throw new LatticeError('USAGE', `--advertise ${advertise}: a device cannot connect to a wildcard address.`);
  }
  if (isLoopback(bindAddress)) {
    throw new LatticeError(
      'USAGE',
      `--advertise ${advertise}: the mesh listens on loopback only; add --listen 0.0.0.0.`,
    );
  }
  return { listen, advertise, bindAddress, deviceHosts: [advertise] };
}

function checkedHost(option: string, text: string): string {
  const host = parseHost(text);
  if (host !== undefined) return host;
  throw new LatticeError(
    'USAGE',
    `${option} ${JSON.stringify(text)} is invalid: give one IP address or host name, without a scheme, port, prefix length or zone.`,
  );
}

async function bindAddressOf(host: string, machine: Machine): Promise<string> {
  if (host === 'localhost') return LOOPBACK;
  if (isWildcard(host) || isLoopback(host)) return host;
  const isName = isIP(host) === 0;
  const addresses = isName ? await machine.resolve(host) : [host];
  const interfaces = machine.interfaces();
  const own = addresses.filter((address) => interfaces.some((each) => each.address === address));
  const found = own.find((address) => isIPv4(address)) ?? own[0];
  if (found !== undefined) return found;
  const cause = isName ? nameFault(addresses) : 'is not a routable address of this machine';
  const choices = ['0.0.0.0 (every interface)', ...interfaces.map(({ address, name }) => `${address} (${name})`)];
  throw new LatticeError(
    'USAGE',
    `--listen ${host} ${cause}. Use --listen with ${choices.join(', ')} or ${LOOPBACK} (this machine only). ` +
      'In a container or behind NAT, use --listen 0.0.0.0 --advertise HOST.',
  );
}

function nameFault(addresses: readonly string[]): string {
  if (addresses.length === 0) return 'does not resolve to an address';
  // Explain a name that resolves only to loopback, which is common: Debian maps the machine's own name to 127.0.1.1.
  const which = addresses.every(isLoopback) ? 'no device can reach' : 'is not an address of this machine';
  return `resolves to ${addresses.join(', ')}, which ${which}`;
}
