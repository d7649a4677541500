import { type InterfaceAddress, type Ipv4Address, isWildcard, reachableHosts, subnetOf } from '../core/net/index.ts';
import type { MeshNetwork } from '../core/site/local-mesh/index.ts';
import { chooseAddress } from './address-choice.ts';
import { type NodeState, ownRecord } from './folder.ts';
import { activeNodes } from './roster.ts';

export interface OwnAddress {
  /** For the roster. */
  host: string;
  preferred: NodeState['preferred'];
  deviceHosts: string[];
  /** The hosts at which the node accepts devices now. It lacks `host` if the machine has lost that address. */
  servedHosts: string[];
  isFloatingOffSubnet: boolean;
}

/** Where a node can be reached, given its machine's present addresses. */
export function ownAddress(
  state: NodeState,
  { advertise, bindAddress }: MeshNetwork,
  machine: { interfaces: readonly InterfaceAddress[]; subnets: readonly Ipv4Address[] },
): OwnAddress {
  const [own, floating] = [ownRecord(state), state.floating?.address];
  // A hand-written keepalived configuration may lack the label by which interfaceAddresses skips the floating address.
  const interfaces = machine.interfaces.filter(({ address }) => address !== floating);
  const subnets = machine.subnets.filter(({ address }) => address !== floating);
  const isFloatingOffSubnet = floating !== undefined && subnets.length > 0 && !subnetOf(floating, subnets);
  const hosts = reachableHosts(bindAddress, interfaces);
  if (advertise !== undefined || !isWildcard(bindAddress)) {
    const host = advertise ?? bindAddress;
    const isHere = interfaces.some(({ address }) => address === host);
    // A name or a NAT router's address is never on this machine, so only one that was here can be lost.
    const isLost = !isHere && state.preferred?.address === host;
    const servedHosts = [...new Set([host, ...hosts])].filter((each) => each !== host || !isLost);
    const preferred = isHere ? { address: host, isFixed: true } : state.preferred;
    return { host, preferred, deviceHosts: [host], servedHosts, isFloatingOffSubnet };
  }
  const peers = activeNodes(state.nodes).filter((node) => node !== own);
  const near = subnets.filter((subnet) => peers.some(({ host }) => subnetOf(host, [subnet])));
  const chosen = chooseAddress({
    current: own.host,
    preferred: state.preferred,
    ranked: hosts.flatMap((host) => interfaces.find(({ address }) => address === host) ?? []),
    nearPeers: peers.length > 0 ? near.map(({ address }) => address) : undefined,
  });
  return { ...chosen, deviceHosts: [...new Set([chosen.host, ...hosts])], servedHosts: hosts, isFloatingOffSubnet };
}
