import type { BrokerHealth } from '../../core/protocol/index.ts';

/** What a broker with `ack: replicated` does while it has no second copy. */
function copyFault({ node, replication }: BrokerHealth): string | undefined {
  if (replication?.state === 'single') return `${node} acknowledges with one copy: ${replication.reason}.`;
  if (replication?.state === 'stopped')
    return `${node} refuses devices until it has a second copy: ${replication.reason}.`;
  return undefined;
}

/** The faults that fail `status`. A site's only broker is expected to have one copy. */
export function copyFindings(brokers: readonly BrokerHealth[]): string[] {
  return brokers.flatMap((broker) => (broker.replication && broker.links.length > 0 && copyFault(broker)) || []);
}

/** `ack` is undefined if there is nothing to say: the site has one node, and does not replicate. */
export function replicationLines(ack: 'local' | 'replicated' | undefined, brokers: readonly BrokerHealth[]): string[] {
  if (ack === undefined) return [];
  if (ack === 'local')
    return ['Messages are acknowledged with one copy; `lattice serve --ack replicated` waits for a second node.'];
  const lines = brokers.flatMap((broker) => {
    const { node, replication } = broker;
    if (replication === undefined) return `${node} acknowledges with one copy: it does not run with ack replicated.`;
    return replication.state === 'starting' ? `${node} waits for its second copy.` : (copyFault(broker) ?? []);
  });
  return lines.length > 0 ? lines : ['Messages are acknowledged once two nodes have them on disk.'];
}
