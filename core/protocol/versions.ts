/**
 * The version of everything that Lattice's processes say to each other: broker links, gateway connections, membership and clock datagrams,
 * the nodes' roster exchange, and their logins at brokers, gateways and stores. Raise it with any change that the other end must understand.
 *
 * Processes of different versions refuse each other, which the site survives like a network partition. All paths share the number, so that
 * two nodes are never connected on one path and cut off on another. Devices and the link to a hub do not depend on it.
 */
export const PROTOCOL_VERSION = 8;

/** Gateways, stores, consoles and nodes state PROTOCOL_VERSION in this HTTP header. */
export const PROTOCOL_HEADER = 'lattice-protocol';

/** The version in a PROTOCOL_HEADER. Without the header it is 0, which is older than any other. */
export function protocolIn(header: string | string[] | null | undefined): number {
  return Number(header) || 0;
}

/** Why a handshake refuses a peer; undefined if the peer has this protocol version. */
export function versionMismatch(kind: 'broker' | 'gateway', peerVersion: number): string | undefined {
  if (peerVersion === PROTOCOL_VERSION) return undefined;
  return `This ${kind} speaks protocol version ${PROTOCOL_VERSION}, not ${peerVersion}; upgrade the node with the lower one.`;
}
