import type { Logger } from 'pino';
import type { Random } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { parseAddress } from '../../../core/net/host-port.ts';
import type { AuditAuthor } from '../../cluster/audit-log/index.ts';
import type { Consensus, ConsensusConfig } from '../../cluster/bootstrap/index.ts';
import { Sites } from './sites.ts';

/** Sets up multi-site transactions. With etcd or ZooKeeper, only the local site takes part. */
export function openSites(
  config: ConsensusConfig,
  agreement: Consensus,
  deps: { site: string; author: AuditAuthor; clock: Clock; random: Random; log: Logger },
): Sites {
  const { decision, others } =
    config.driver === 'raft'
      ? { decision: config.decision, others: config.sites }
      : { decision: 'two-phase' as const, others: [] };
  const sites = new Sites({
    ...deps,
    group: agreement.coordinator,
    onLeadership: (listener) => agreement.onLeadership(listener),
    decision,
    others: others.map(({ site, linkKey, gateways }) => ({
      site,
      linkKey,
      gateways: gateways.map(({ name, address }) => ({ name, ...parseAddress(address) })),
    })),
    transport: agreement.transport,
  });
  sites.start();
  return sites;
}
