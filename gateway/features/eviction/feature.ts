import type { Registry } from 'prom-client';
import { messageOf } from '../../../core/base/errors/index.ts';
import { OnDemandTimer } from '../../../core/base/time/index.ts';
import { addCounter } from '../../../core/net/http/index.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import { withBrokers } from '../../admin/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';
import { brokersOf } from '../../config.ts';
import { defineFeature, type Needs, type Running } from '../../wiring/index.ts';
import { claimedAmong } from './claimed-devices.ts';

const ROUND_MS = { usual: 60_000, soon: 1_000 };
/** The most devices that one round evicts, since deleting them blocks ingestion. */
const PER_ROUND_MAX = 1_000;

const NEEDS = ['authenticator', 'cluster', 'devices', 'features', 'fleet', 'readings', 'state'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/**
 * When the site nears its limit on devices, CRDT documents or metric names, the leader removes passers-by from the registry. These are
 * devices that were heard only briefly, such as a passing car's tyre sensor, and that no rule or other record names. Their readings stay,
 * and they are added again if they report.
 */
export const eviction = defineFeature({ name: 'eviction', needs: NEEDS, start });

function start(site: Given): Running {
  const { clock, log, state, authenticator } = site;
  const { agreement } = site.cluster;
  let isLeader = false;
  let evictedTotal = 0;
  const round: OnDemandTimer = new OnDemandTimer(clock, ROUND_MS.soon, async () => {
    if (!isLeader) return;
    if (state.shared.isCatchingUp || !state.shared.isWhole || !authenticator.directory.isComplete) return round.arm();
    pause.arm();
    await evict(site, agreement.coordinator, (count) => {
      evictedTotal += count;
      log.info({ count }, 'evicted devices that were seen only briefly');
      round.arm();
    }).catch((error: unknown) => log.warn({ reason: messageOf(error) }, 'failed to evict devices'));
  });
  const pause = new OnDemandTimer(clock, ROUND_MS.usual, () => round.arm(), 'coarse');
  const cleanUp = new OnDemandTimer(clock, ROUND_MS.soon, () => forgetRemoved(site));
  const unwatch = state.devices.onRemoval(() => cleanUp.arm());
  const unsubscribe = agreement.onLeadership((token) => {
    isLeader = token !== undefined;
    round.arm();
  });
  return {
    status: () => ({ devicesEvictedTotal: evictedTotal }),
    fillMetrics: (registry) => fillEvictionMetrics(registry, evictedTotal),
    stop: () => [unwatch(), unsubscribe(), round.cancel(), pause.cancel(), cleanUp.cancel()],
  };
}

async function evict(site: Given, group: Coordinator, onEvicted: (count: number) => void): Promise<void> {
  const { config, state } = site;
  const surplus = (isKept?: (device: string) => boolean) => state.budget.surplus(config.site, isKept);
  if (surplus().length === 0) return;
  // Connects as the administrator, whose removals also apply to devices that report through a bridge.
  await withBrokers({ ...config, brokers: brokersOf(config.broker) }, async ([client]) => {
    const candidates = state.budget.passersBy(config.site).map(({ device }) => device);
    const claimed = await claimedAmong(site, group, candidates);
    const unclaimed = new Set(candidates.filter((device) => !claimed.has(device)));
    // Chooses again, since a device may have reported in the meantime.
    const devices = surplus((device) => !unclaimed.has(device) || site.devices.live(device)?.isUnsaved === true);
    const evicted = devices.slice(0, PER_ROUND_MAX);
    for (const device of evicted) state.remove(config.site, device);
    state.budget.invalidate();
    if (evicted.length > 0) onEvicted(evicted.length);
    const topics = evicted.map((device) => meshTopic(config.site, device, 'removed'));
    await Promise.all(topics.map((topic) => client?.publishAsync(topic, '{}', { qos: 1 })));
  });
}

/**
 * Drops third-party devices from the local registry once they are gone from the CRDT state. They are sharded by topic, so the gateway that
 * ingests them may not get the removal message.
 */
function forgetRemoved({ state, readings, features }: Needs<'features' | 'readings' | 'state'>): void {
  const { registry } = readings.live;
  state.budget.invalidate();
  for (const { row, input, isUnsaved, lastSeenMs } of registry.devices()) {
    if (input === undefined || lastSeenMs === undefined || isUnsaved || state.devices.hasReported(row.key)) continue;
    registry.remove(row.site, row.device);
    void features.emit({ kind: 'forget', site: row.site, device: row.device });
  }
}

export function fillEvictionMetrics(registry: Registry, evictedTotal: number): void {
  const help = 'Unclaimed, briefly seen devices that made room for new ones';
  addCounter(registry, 'lattice_devices_evicted_total', help).inc(evictedTotal);
}
