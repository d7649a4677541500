import type { NodeView } from '../core/operations/node-api.ts';
import { findingOf } from '../core/protocol/wording/problem-text.ts';
import type { Finding, SiteNetwork } from '../gateway/wiring/index.ts';
import type { Sync } from './messages.ts';
import { unreachableFinding } from './one-way-peers.ts';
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
    return from[0] ? [unreachableFinding(nodeName(node), node.host, from)] : [];
  });
  if (floating !== undefined && usable !== floating) {
    const advice = ' Choose another, or none, with `lattice serve --floating-address`.';
    findings.push(findingOf('FLOATING_ADDRESS', { address: floating }, undefined, advice));
  }
  return { given, served, findings };
}

/** Names the nodes to upgrade: the peers with an older protocol version, and this node if a peer has a later one. */
export function upgradeFindings(own: string, peers: readonly Pick<NodeView, 'name' | 'mismatch'>[]): Finding[] {
  const names = peers.flatMap(({ name, mismatch }) =>
    mismatch === undefined ? [] : mismatch === 'older' ? name : own,
  );
  return [...new Set(names)].map((node) => findingOf('VERSION_MISMATCH', { node }));
}
