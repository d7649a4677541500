import { codeOf, errnoOf, messageOf } from '../../core/base/errors/index.ts';
import { damageProblems } from '../../core/base/files/index.ts';
import type { DurableLog } from '../../core/base/wal/index.ts';
import { type GatewayStatus, sumAccounts } from '../../core/protocol/index.ts';
import { ofPart } from '../../core/protocol/status/finding.ts';
import { withMembership } from '../cluster/membership/index.ts';
import { type Finding, joinedStatus } from './feature.ts';
import type { Needs } from './services.ts';

type Parts = Needs<'broker' | 'cluster' | 'features' | 'leaderTasks' | 'readings' | 'shards' | 'state' | 'store'>;

/** The problems that a restart may fix, which are the only ones that fail `/health`. */
export function faultsOf({ readings, cluster }: Needs<'cluster' | 'readings'>): Finding[] {
  const errors = [readings.fault, cluster.agreement.failure].filter((error) => error !== undefined);
  return errors.map((error) => {
    const errno = error instanceof Error ? errnoOf(error.cause) : undefined;
    return { code: codeOf(error), reason: messageOf(error), subject: {}, ...(errno && { values: { errno } }) };
  });
}

/** The response to `GET /status`. */
export async function wholeStatus(site: Parts, startedMs: number, { syncs = true } = {}): Promise<GatewayStatus> {
  const { config, cluster, readings, features } = site;
  const [agreement] = await Promise.all([cluster.agreement.status(), readings.feed.refresh({ syncs })]);
  return {
    ...localStatus(site, startedMs),
    agreement: withMembership(agreement, cluster.membership.status()),
    delivery: readings.delivery.status(),
    refusals: [...site.state.budget.quotas.refusals(), ...readings.delivery.letters.quota.refusals()],
    problems: [
      ...ofPart(config.id, [...faultsOf(site), ...site.shards.settings.problems(), ...readings.retimer.problems()]),
      ...features.with('findings').flatMap((each) => each.findings()),
      ...ofPart(config.id, damageProblems(config.dataDir)),
      ...(cluster.agreement.problems ?? []),
      ...cluster.sites.problems(),
      ...site.leaderTasks.problems,
    ],
    ...joinedStatus(features.with('status')),
  };
}

/** The part of the status that needs no request to another process. */
export function localStatus(site: Parts, startedMs: number): Omit<GatewayStatus, 'agreement'> {
  const { config, cluster, readings } = site;
  const { replicator, outputs, delivery, live } = readings;
  const { time, membership } = cluster;
  const state = site.state.status();
  delivery.noteDrained();
  const sharding = site.shards.status();
  const { repairs } = site.leaderTasks;
  const { refusal } = readings;
  const account = sumAccounts([sharding.own, ...sharding.owned.map((owned) => owned.account)]);
  return {
    id: config.id,
    site: config.site,
    uptimeS: Math.round((site.clock.monotonicMs() - startedMs) / 1000),
    brokerUp: site.broker.client.isUp,
    storeUp: replicator.isStoreUp,
    store: site.store.name,
    stores: outputs.status(),
    ...(repairs.length === 0 ? {} : { repairs }),
    deadLetters: delivery.letters.size,
    shards: sharding.owned.map(({ shard }) => shard),
    devices: live.registry.size,
    account,
    written: { ...readings.recovered.tally.written },
    sharding,
    buffer: {
      readings: account.buffered,
      bytes: readings.buffer.log.bytes,
      lostPositions: lostPositions(readings.buffer.log),
      givenUp: readings.givenUp,
      ...(refusal === undefined ? {} : { refuses: refusal }),
    },
    stream: live.stream.status(),
    latencyMs: outputs.latency.percentiles(),
    membership: membership.status(),
    time: time.status(),
    state,
  };
}

function lostPositions(log: DurableLog): number {
  return log.gaps.reduce((total, { fromPosition, toPosition }) => total + toPosition - fromPosition + 1, 0);
}
