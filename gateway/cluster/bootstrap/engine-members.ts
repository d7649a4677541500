import { delay } from '../../../core/base/time/index.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import { openEtcdCoordinator, pingZooKeeper } from '../coordination/index.ts';
import type { ExternalConsensusConfig } from './config.ts';
import type { ConsensusOptions } from './types.ts';

const PROBE_INTERVAL_MS = 30_000;
/** A member is reported after this many failed probes in a row. They span a minute, so that a restart is not reported. */
const FAILURES_MIN = 3;

/** Probes each endpoint of etcd or ZooKeeper, because the drivers hide a dead member until the quorum is lost. */
export async function watchMembers(
  config: ExternalConsensusConfig,
  options: Pick<ConsensusOptions, 'clock' | 'random'> & { signal: AbortSignal },
  report: (problems: Finding[]) => void,
): Promise<void> {
  const { clock, signal } = options;
  const probe = async (endpoint: string): Promise<unknown> => {
    if (config.driver === 'zookeeper') return pingZooKeeper(endpoint, config, clock);
    const member = await openEtcdCoordinator({ ...config, endpoints: [endpoint] }, options);
    return member.get(' ', { signal }).finally(() => member.close());
  };
  let failures: number[] = [];
  while (config.endpoints.length > 1) {
    await delay(clock, PROBE_INTERVAL_MS, signal);
    if (signal.aborted) return;
    const hasFailed = (await Promise.allSettled(config.endpoints.map(probe))).map(
      ({ status }) => status === 'rejected',
    );
    // If all probes fail, no single member is blamed. An outage of the whole engine is reported elsewhere.
    if (hasFailed.every(Boolean)) continue;
    failures = hasFailed.map((isFailure, at) => (isFailure ? (failures[at] ?? 0) + 1 : 0));
    const down = config.endpoints.filter((_, at) => (failures[at] as number) >= FAILURES_MIN);
    const memberOf = (endpoint: string) =>
      config.driver === 'etcd'
        ? { driver: 'etcd', member: new URL(endpoint).host }
        : { driver: 'ZooKeeper', member: endpoint };
    report(down.map((each) => findingOf('COORDINATION_MEMBER_DOWN', memberOf(each))));
  }
}
