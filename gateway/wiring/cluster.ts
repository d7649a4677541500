import { join } from 'node:path';
import { loadOrCreateSigningKey } from '../../core/auth/index.ts';
import { ClockService, type TimeTopics } from '../clock-sync/index.ts';
import { type AuditAuthor, selfEnrolling } from '../cluster/audit-log/index.ts';
import { type Consensus, type ConsensusConfig, openConsensus } from '../cluster/bootstrap/index.ts';
import { type Membership, openMembership } from '../cluster/membership/index.ts';
import { type Declaration, engineOptions } from '../collections/index.ts';
import type { GatewayConfig } from '../config.ts';
import { openSites, type Sites } from '../devices/multi-site/index.ts';
import type { LiveSettings } from '../settings/index.ts';
import type { GatewayDeps } from './deps.ts';
import type { MeshTime } from './mesh-time.ts';

/** What the gateways of a site do together. */
export interface Cluster {
  agreement: Consensus;
  /** Signs this gateway's audit entries. */
  author: AuditAuthor;
  sites: Sites;
  membership: Membership;
  time: ClockService;
}

interface ClusterOptions {
  config: GatewayConfig;
  consensus: ConsensusConfig;
  deps: GatewayDeps;
  declarations: readonly Declaration[];
  meshTime: MeshTime;
  settings: LiveSettings;
  topics: TimeTopics;
}

/** Joins the site's other gateways. `settings` and `meshTime` follow the site's from then on. */
export async function joinCluster(options: ClusterOptions): Promise<Cluster> {
  const { config, consensus, deps, declarations, meshTime, settings, topics } = options;
  const { id: name, site, siteKey, previousSiteKeys, dataDir, members } = config;
  const own = { site, name };
  const agreement = await openConsensus(consensus, {
    ...deps,
    ...own,
    ...engineOptions(declarations),
    siteKey,
    dataDir,
    members,
    stamps: meshTime.stamps,
  });
  const key = await loadOrCreateSigningKey(join(dataDir, 'ledger.key'));
  const author = selfEnrolling({ group: agreement.coordinator, clock: deps.clock }, config, { name, key });
  const sites = openSites(consensus, agreement, { ...deps, random: deps.random.fork('sites'), site, author });
  const membership = await openMembership({ ...deps, config: config.membership, own, siteKey, agreement });
  await settings.open(agreement.coordinator);
  const time = new ClockService({
    ...deps,
    config: config.time,
    agreement,
    own,
    siteKey,
    previousSiteKeys,
    dataDir,
    topics,
    gateways: members,
    random: deps.random.fork('clock'),
    onStep: (step) => meshTime.trust.record(step),
  });
  await time.start();
  meshTime.follow(time);
  return { agreement, author, sites, membership, time };
}
