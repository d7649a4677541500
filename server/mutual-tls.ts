import type { TlsFiles } from '../core/base/files/index.ts';
import { hostPort } from '../core/net/index.ts';
import { credentialFile, type NodeState, ownRecord } from './folder.ts';
import { activeNodes, type NodeRecord, partId, portsOf } from './roster.ts';

/** Builds the `links` configuration of a node's broker: mutual TLS that accepts only the pinned keys of active nodes. */
export function brokerLinks(dataDir: string, state: NodeState, bindAddress: string): Record<string, unknown> {
  const urlOf = (host: string, node: NodeRecord): string =>
    `lattices://${hostPort(host, portsOf(node).broker.linkPort)}`;
  return {
    listen: urlOf(bindAddress, ownRecord(state)),
    tls: tlsFiles(dataDir),
    peers: othersWith('broker', state).map((node) => ({
      id: partId(node, 'broker'),
      url: urlOf(node.host, node),
      keyPin: node.keyPin,
    })),
    // Refuse leaf brokers (unlisted ones that dial in): they need only the site key and a certificate, which a removed node has.
    acceptsLeaves: false,
  };
}

/** Builds a gateway's `agreement.tls` configuration. Changed key pins restart the gateway, which disconnects removed nodes. */
export function gatewayTls(dataDir: string, state: NodeState): Record<string, unknown> {
  const pins = othersWith('gateway', state).map((node) => [partId(node, 'gateway'), node.keyPin]);
  return { ...tlsFiles(dataDir), keyPins: Object.fromEntries(pins) };
}

function othersWith(role: 'broker' | 'gateway', { nodes, own }: NodeState): NodeRecord[] {
  return activeNodes(nodes, role).filter(({ number }) => number !== own);
}

function tlsFiles(dataDir: string): TlsFiles {
  return {
    certFile: credentialFile(dataDir, 'cert'),
    keyFile: credentialFile(dataDir, 'key'),
    caFile: credentialFile(dataDir, 'ca'),
  };
}
