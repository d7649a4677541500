import type { BrokerHealth } from '../../core/protocol/index.ts';
import { copyFault } from '../../core/protocol/verdict.ts';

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
