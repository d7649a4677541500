import type { Finding, SiteNetwork } from '../gateway/wiring/index.ts';
import type { Sync } from './messages.ts';
import { unreachableText } from './one-way-peers.ts';
import { type NodeRecord, nodeName } from './roster.ts';

/** An active node and what it last reported; undefined if it is unreachable. */
export type Reported = [NodeRecord, Pick<Sync, 'servedHosts' | 'isFloatingOffSubnet' | 'cannotReach'> | undefined];

export const unreachableFrom = (node: NodeRecord, all: readonly Reported[]): string[] =>
  all.flatMap(([peer, status]) => (status?.cannotReach?.includes(nodeName(node)) ? nodeName(peer) : []));

/** The floating address, unless it is on the subnet of no reachable node. keepalived would still hold it then. */
export const usableFloating = (address: string | undefined, all: readonly Reported[]): string | undefined =>
  all.some(([, status]) => status && !status.isFloatingOffSubnet) ? address : undefined;

export function siteNetwork(floating: string | undefined, all: readonly Reported[]): SiteNetwork {
  const usable = usableFloating(floating, all);
  const [shared, brokers] = [usable ? [usable] : [], all.filter(([{ roles }]) => roles.includes('broker'))];
  const served = [...shared, ...brokers.flatMap(([{ host }, status]) => status?.servedHosts ?? host)];
  const given = [...new Set([...shared, ...brokers.map(([{ host }]) => host)])].filter((host) => served.includes(host));
  const findings = all.flatMap(([node]): Finding[] => {
    const from = unreachableFrom(node, all);
    return from[0] ? [{ code: 'NODE_UNREACHABLE', reason: unreachableText(nodeName(node), node.host, from) }] : [];
  });
  if (usable !== floating) {
    const reason = `The site's shared address ${floating} is no longer on its network, so devices cannot use it. Choose another, or none, with \`lattice serve --floating-address\`.`;
    findings.push({ code: 'FLOATING_ADDRESS', reason });
  }
  return { given, served, findings };
}
