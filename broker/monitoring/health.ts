import {
  type BridgeState,
  type BrokerHealth,
  HEALTH_INTERVAL_MS,
  type LinkState,
  type StreamState,
} from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';
import type { BrokerLimits } from '../config/config.ts';
import type { Counters } from '../counters.ts';
import { weightOf } from '../load-balancing/index.ts';
import type { MessageRouter, MqttServer } from '../mqtt/server/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';

export interface HealthSources {
  brokerId: string;
  startedMs: number;
  clock: Clock;
  counters: Counters;
  server: MqttServer;
  store: BrokerStore;
  messageRouter: MessageRouter;
  links: () => LinkState[];
  streams: () => StreamState[];
  bridges: () => BridgeState[];
  rssBytes: () => number;
  /** Event loop utilization since the last call, 0 to 1. */
  loopBusy: () => number;
  isDraining: () => boolean;
  problems: () => NonNullable<BrokerHealth['problems']>;
  intake: () => BrokerHealth['intake'];
  replication: () => BrokerHealth['replication'];
  /** Client-facing URLs. */
  urls: () => string[];
  limits: Pick<BrokerLimits, 'connectionsMax' | 'retainedBytesMax' | 'sessionQueueMessagesMax'>;
}

/** The number of commit latency histograms: one per health interval, covering the last minute. */
export const HEALTH_WINDOWS = Math.ceil(60_000 / HEALTH_INTERVAL_MS);

const MS_PER_S = 1_000;

export function measureHealth(sources: HealthSources): BrokerHealth {
  const { clock, counters, server, store, messageRouter, limits } = sources;
  let queued = 0;
  for (const { queue } of store.state.sessions.values()) queued += queue.size;
  const isDraining = sources.isDraining();
  const problems = sources.problems();
  const intake = sources.intake();
  const replication = sources.replication();
  const commitP99Ms = counters.commitP99Ms();
  const weight = weightOf({
    connections: server.connections,
    connectionsMax: limits.connectionsMax,
    queued,
    queuedMax: store.state.sessions.size * limits.sessionQueueMessagesMax,
    loopBusy: sources.loopBusy(),
    commitP99Ms,
  });
  return {
    kind: 'broker',
    node: sources.brokerId,
    atMs: Math.floor(clock.wallMs()),
    uptimeS: Math.floor((clock.monotonicMs() - sources.startedMs) / MS_PER_S),
    rssBytes: sources.rssBytes(),
    connections: server.connections,
    sessions: store.state.sessions.size,
    subscriptions: server.subscriptions,
    retained: store.state.retained.size,
    retainedBytes: store.state.retained.bytes,
    retainedBytesMax: limits.retainedBytesMax,
    retainedRefusedTotal: store.state.retained.refused,
    publishedTotal: counters.published,
    deliveredTotal: counters.delivered,
    refusedTotal: counters.refused,
    droppedTotal: counters.dropped + messageRouter.dropped + store.state.retained.refused,
    queued,
    journalBytes: store.log.bytes,
    ...(store.fault === undefined ? {} : { journalFault: store.fault }),
    ...(problems.length > 0 && { problems }),
    ...(intake && { intake }),
    ...(replication && { replication }),
    commitP99Ms,
    urls: sources.urls(),
    weight: isDraining || replication?.state === 'stopped' ? 0 : weight,
    isDraining,
    links: sources.links(),
    streams: sources.streams(),
    bridges: sources.bridges(),
  };
}
