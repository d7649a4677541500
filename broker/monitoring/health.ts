import { residentBytes } from '../../core/base/process/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { type BrokerHealth, HEALTH_INTERVAL_MS } from '../../core/protocol/index.ts';
import { ofPart } from '../../core/protocol/status/finding.ts';
import type { BrokerConfig } from '../config/config.ts';
import type { Counters } from '../counters.ts';
import { loopBusyMeter, weightOf } from '../load-balancing/index.ts';
import type { MessageRouter } from '../mqtt/server/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';

interface HealthSources {
  config: BrokerConfig;
  clock: Clock;
  counters: Counters;
  store: BrokerStore;
  messageRouter: MessageRouter;
}

/** The number of commit latency histograms: one per health interval, covering the last minute. */
export const HEALTH_WINDOWS = Math.ceil(60_000 / HEALTH_INTERVAL_MS);

const MS_PER_S = 1_000;

/** Returns a function that measures the broker's health, including the fields that its parts report. */
export function healthMeter(sources: HealthSources, reports: () => Partial<BrokerHealth>[]): () => BrokerHealth {
  const { config, clock, counters, store, messageRouter } = sources;
  const { limits } = config;
  const startedMs = clock.monotonicMs();
  const loopBusy = loopBusyMeter();
  return () => {
    const parts = reports();
    const reported: BrokerHealth = Object.assign({}, ...parts);
    const problems = [
      ...ofPart(
        config.id,
        parts.flatMap((part) => part.problems ?? []),
      ),
      ...counters.refusedClients.problems(),
      ...counters.unknownLogins.problems(),
    ];
    const refusals = [...counters.quotas.refusals(), ...store.state.retained.quotas.refusals()];
    let queued = 0;
    for (const { queue } of store.state.sessions.values()) queued += queue.size;
    const commitP99Ms = counters.commitP99Ms();
    const weight = weightOf({
      connections: reported.connections,
      connectionsMax: limits.connectionsMax,
      queued,
      queuedMax: store.state.sessions.size * limits.sessionQueueMessagesMax,
      loopBusy: loopBusy(),
      commitP99Ms,
    });
    return {
      ...reported,
      kind: 'broker',
      node: config.id,
      atMs: Math.floor(clock.wallMs()),
      uptimeS: Math.floor((clock.monotonicMs() - startedMs) / MS_PER_S),
      rssBytes: residentBytes(),
      sessions: store.state.sessions.size,
      sessionsEvictedTotal: counters.evicted.sessions,
      evictedMessagesTotal: counters.evicted.messages,
      ...(counters.unwritten.unwatched > 0 && { unwatchedTotal: counters.unwritten.unwatched }),
      ...(counters.unwritten.undated > 0 && { undatedTotal: counters.unwritten.undated }),
      ...(counters.replayed > 0 && { replayedTotal: counters.replayed }),
      retained: store.state.retained.size,
      retainedBytes: store.state.retained.bytes,
      retainedBytesMax: limits.retainedBytesMax,
      retainedRefusedTotal: store.state.retained.refused,
      refusals: refusals.length > 0 ? refusals : undefined,
      publishedTotal: counters.published,
      deliveredTotal: counters.delivered,
      refusedTotal: counters.refused,
      droppedTotal: counters.dropped + counters.evicted.messages + messageRouter.dropped + store.state.retained.refused,
      queued,
      journalBytes: store.log.bytes,
      ...(store.fault === undefined ? {} : { journalFault: store.fault }),
      problems: problems.length > 0 ? problems : undefined,
      commitP99Ms,
      weight: reported.isDraining || reported.replication?.state === 'stopped' ? 0 : weight,
    };
  };
}
