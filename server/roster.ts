import { z } from 'zod';
import { hostPort, parseHost } from '../core/net/index.ts';
import { keyPinSchema } from '../core/net/links/index.ts';
import { planMesh } from '../core/site/local-mesh/index.ts';
import { ROLES, type Role } from './roles.ts';

/** The most nodes in a site, which is the most stores that can replicate as one group. */
export const NODES_MAX = 16;

export const nodeSchema = z.object({
  /** The N in the name `node-N`. Never reused, even after the node is removed. */
  number: z.int().min(1),
  /** Incremented by the node whenever it changes its own record. The higher revision wins a merge. */
  revision: z.int().min(0),
  hostname: z.string().max(255),
  /** The machine's. A new site begins with the first node's, whichever gateway stores it. */
  timeZone: z.string().optional(),
  /** The address at which other nodes reach this one. */
  host: z.string().refine((host) => parseHost(host) === host, 'must be an IP address or a host name'),
  portBase: z.int().min(1).max(65_000).optional(),
  roles: z.array(z.enum(ROLES)),
  /** The SHA-256 of the node's public key, by which peers authenticate it. Empty for a node that never enrolled. */
  keyPin: keyPinSchema.or(z.literal('')),
  /** The site's `--ack`, as this node last knew it; see siteAck. */
  ack: z.object({ mode: z.enum(['local', 'replicated']), chosenMs: z.int() }).optional(),
  /** A permanent tombstone, which any node may set. */
  isRemoved: z.boolean().optional(),
});
export type NodeRecord = z.infer<typeof nodeSchema>;

/** Every node that the site has ever had, ordered by number. */
export type Roster = readonly NodeRecord[];

/** Commutative, associative and idempotent: a tombstone wins, then the higher revision. */
export function mergeRosters(one: Roster, other: Roster): NodeRecord[] {
  const ascending = [...one, ...other].sort(
    (a, b) =>
      a.number - b.number ||
      Number(a.isRemoved ?? false) - Number(b.isRemoved ?? false) ||
      a.revision - b.revision ||
      (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1),
  );
  return [...new Map(ascending.map((node) => [node.number, node])).values()];
}

export function activeNodes(roster: Roster, role?: Role): NodeRecord[] {
  return roster.filter(({ isRemoved, roles }) => !isRemoved && (role === undefined || roles.includes(role)));
}

export function nodeName({ number }: Pick<NodeRecord, 'number'>): string {
  return `node-${number}`;
}

/** The id, and folder name, of a node's broker, gateway, store or console. Node 1 uses the same names as `lattice up`. */
export function partId({ number }: NodeRecord, role: Role): string {
  return role === 'console' || (role === 'store' && number === 1) ? role : `${role}-${number}`;
}

export function removedParts(roster: Roster, role: Role): string[] {
  return roster.filter(({ isRemoved }) => isRemoved).map((node) => partId(node, role));
}

/** A key for the current set of store nodes. When it changes, so does the assignment of readings to stores. */
export function storeSetOf(roster: Roster): string {
  return activeNodes(roster, 'store').map(nodeName).join();
}

/** A node's ports: those of `lattice up` with one broker and one gateway, plus the node API and gossip ports. */
export function portsOf({ portBase }: Pick<NodeRecord, 'portBase'>) {
  const { brokers, gateways, stores, console } = planMesh({
    brokers: 1,
    gateways: 1,
    devices: 0,
    demo: false,
    portBase,
  });
  return {
    broker: brokers[0] as (typeof brokers)[number],
    gateway: gateways[0] as (typeof gateways)[number],
    store: stores[0],
    console,
    api: portBase === undefined ? 7443 : portBase + 8,
    gossip: portBase === undefined ? 8282 : portBase + 9,
    /** TCP on loopback; gossip has the same number in UDP. */
    floatingCheck: portBase === undefined ? 8282 : portBase + 9,
  };
}

export function apiAddress(node: Pick<NodeRecord, 'host' | 'portBase'>): string {
  return hostPort(node.host, portsOf(node).api);
}

export function raftMember(node: NodeRecord): { name: string; address: string } {
  return { name: partId(node, 'gateway'), address: hostPort(node.host, portsOf(node).gateway.peerPort) };
}
