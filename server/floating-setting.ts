import { isIPv4 } from 'node:net';
import { z } from 'zod';
import { LatticeError } from '../core/base/errors/index.ts';
import { type Ipv4Address, isLoopback, isWildcard, subnetOf } from '../core/net/index.ts';
import type { MeshNetwork } from '../core/site/local-mesh/index.ts';
import { activeNodes, type NodeRecord, nodeName, type Roster } from './roster.ts';

/** The site's `--floating-address`. Nodes exchange it with the roster, and the later choice wins. */
export const floatingSchema = z.object({
  /** Absent after `--floating-address none`. */
  address: z.ipv4().optional(),
  chosenMs: z.int(),
});
export type FloatingChoice = z.infer<typeof floatingSchema>;

export function laterChoice(one?: FloatingChoice, other?: FloatingChoice): FloatingChoice | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  const isLater = (other.chosenMs - one.chosenMs || Number((other.address ?? '') > (one.address ?? ''))) > 0;
  return isLater ? other : one;
}

interface Situation {
  saved: FloatingChoice | undefined;
  own: NodeRecord;
  nodes: Roster;
  network: MeshNetwork;
  interfaces: readonly Ipv4Address[];
  nowMs: number;
}

/** The site's choice after `--floating-address wanted`. Throws USAGE. */
export function chooseFloating(wanted: string | undefined, situation: Situation): FloatingChoice | undefined {
  const { saved, network, nowMs } = situation;
  const address = wanted === 'none' ? undefined : (wanted ?? saved?.address);
  if (address !== undefined && [network.advertise, network.bindAddress].includes(address)) {
    const detail = `${address} cannot be both the floating address and this node's --listen or --advertise: it moves between nodes.`;
    throw new LatticeError('USAGE', detail);
  }
  // Do not check a saved address again, so that a node also starts before its network is up.
  if (address === saved?.address) return saved;
  const fault = address === undefined ? undefined : faultOf(address, situation);
  if (fault !== undefined) throw new LatticeError('USAGE', `--floating-address ${JSON.stringify(address)} ${fault}.`);
  return { ...(address && { address }), chosenMs: Math.max(Math.floor(nowMs), (saved?.chosenMs ?? 0) + 1) };
}

function faultOf(address: string, { own, nodes, network, interfaces }: Situation): string | undefined {
  if (!isIPv4(address)) return 'is invalid: give one IPv4 address, without a port or prefix length, or `none`';
  const owner = interfaces.some((each) => each.address === address && !each.isFloating)
    ? own
    : activeNodes(nodes).find(({ host }) => host === address);
  if (owner !== undefined)
    return `is an address of ${owner === own ? 'this machine' : nodeName(owner)}; choose an unused one outside the DHCP range`;
  const odd = activeNodes(nodes, 'broker').find(({ portBase }) => portBase !== own.portBase);
  if (odd !== undefined) return `needs the same ports on every node, but ${nodeName(odd)} has another --port-base`;
  return whyCannotHold(address, network.bindAddress, interfaces);
}

/** Why a machine that listens on `bindAddress` could not serve the address, as the rest of a sentence about it. */
export function whyCannotHold(
  address: string,
  bindAddress: string,
  interfaces: readonly Ipv4Address[],
): string | undefined {
  if (!isWildcard(bindAddress))
    return `needs --listen 0.0.0.0: this node listens on ${isLoopback(bindAddress) ? 'loopback' : bindAddress} only`;
  const subnet = subnetOf(address, interfaces);
  const subnets = interfaces.filter(({ isFloating }) => !isFloating).map(({ cidr, name }) => `${cidr} on ${name}`);
  if (subnet === undefined) return `is not on a subnet of this machine (${subnets.join(', ') || 'it has no network'})`;
  return subnet.isReserved ? `is the network or broadcast address of ${subnet.cidr}` : undefined;
}
