import type { Registry } from 'prom-client';
import { addCounter, addGauge, metricsNamed } from '../../core/net/http/index.ts';
import type { StateStatus } from '../../core/protocol/index.ts';
import { type DeliveryStatus, type GatewayStatus, type ShardsStatus, sumDelivery } from '../../core/protocol/index.ts';
import { fillMembershipMetrics } from './membership-metrics.ts';
import { fillRepairMetrics, fillStoreMetrics } from './store-metrics.ts';
import { fillTimeMetrics } from './time-metrics.ts';

export function fillMetrics(registry: Registry, status: GatewayStatus): void {
  const gauge = (name: string, help: string, value: (status: GatewayStatus) => number): void => {
    addGauge(registry, `lattice_gateway_${name}`, help).set(value(status));
  };
  gauge('readings_sent', 'Readings sent, according to sequence numbers', ({ account }) => account.sent);
  gauge('readings_stored', 'Readings written to the store', ({ account }) => account.stored);
  gauge('readings_buffered', 'Readings buffered on disk and not yet stored', ({ account }) => account.buffered);
  gauge('readings_rejected', 'Readings permanently rejected by the store', ({ account }) => account.rejected);
  gauge('readings_lost', 'Readings lost to disk corruption', ({ account }) => account.lost);
  gauge('readings_dropped', 'Readings dropped by devices or at a buffer limit', ({ account }) => account.dropped);
  gauge('readings_missing', 'Sequence numbers not received', ({ account }) => account.missing);
  gauge('readings_duplicate', 'Duplicate readings discarded', ({ account }) => account.duplicates);
  gauge('payloads_refused', 'Payloads rejected as invalid', ({ account }) => account.refused);
  gauge('buffer_bytes', 'Bytes of the buffer on disk', ({ buffer }) => buffer.bytes);
  gauge('buffer_damaged_records', 'Buffer records lost to disk corruption', ({ buffer }) => buffer.lostPositions);
  gauge('buffer_given_up', 'Readings dropped at a buffer limit since startup', ({ buffer }) => buffer.givenUp ?? 0);
  gauge('broker_up', '1 when connected to the broker', ({ brokerUp }) => Number(brokerUp));
  gauge('store_up', '1 when the last write to the store succeeded', ({ storeUp }) => Number(storeUp));
  gauge('devices', 'Known devices', ({ devices }) => devices);
  gauge('shards', 'Shards owned', ({ shards }) => shards.length);
  gauge('stored_latency_p50_ms', 'Latency from reading timestamp to storage, p50', ({ latencyMs }) => latencyMs.p50);
  gauge('stored_latency_p99_ms', 'Latency from reading timestamp to storage, p99', ({ latencyMs }) => latencyMs.p99);
  const { agreement, time, sharding, membership, state, stores } = status;
  if (status.delivery !== undefined) fillDeliveryMetrics(gauge, status.delivery);
  if (stores !== undefined) fillStoreMetrics(registry, stores);
  if (status.repairs !== undefined) fillRepairMetrics(registry, status.repairs);
  fillStateMetrics(registry, state);
  fillMembershipMetrics(registry, membership);
  fillShardMetrics(gauge, sharding);
  fillTimeMetrics(registry, status.id, time);
  gauge('agreement_term', 'Current Raft term', () => agreement.term);
  gauge('agreement_is_leader', '1 when this gateway is the leader', () => Number(agreement.role === 'leader'));
  gauge('agreement_has_leader', '1 when this gateway knows a leader', () => Number(agreement.leader !== undefined));
  gauge('agreement_commit_index', 'Index of the last committed log entry', () => agreement.commit ?? 0);
  gauge('agreement_applied_index', 'Index of the last applied log entry', () => agreement.applied ?? 0);
}

type SetGauge = (name: string, help: string, value: () => number) => void;

function fillDeliveryMetrics(gauge: SetGauge, { origins, gaps, replayed }: DeliveryStatus): void {
  for (const [name, count] of Object.entries(sumDelivery(origins))) {
    gauge(`delivery_${name}`, `Readings of the whole site, counted from the brokers on: ${name}`, () => count);
  }
  gauge('delivery_replayed', 'Rejected readings that a dead-letter replay on this gateway stored', () => replayed);
  gauge('delivery_open_gaps', 'Unacknowledged losses', () => gaps.filter(({ acknowledged }) => !acknowledged).length);
}

function fillShardMetrics(gauge: SetGauge, sharding: ShardsStatus): void {
  const { epoch, standsBy, next, withoutStandBy, takeovers, watermarksRefused } = sharding;
  gauge('shards_epoch', 'Epoch of the shard map in use', () => epoch);
  gauge('shards_stood_by', 'Shards for which this gateway is the standby', () => standsBy.length);
  gauge('shards_next', 'Shards moving to this gateway as owner or standby', () => next.length);
  gauge('shards_without_stand_by', 'Shards of the site without a standby', () => withoutStandBy);
  gauge('takeover_shards', 'Shards taken over from failed owners', () => takeovers.shards);
  gauge('takeover_readings', 'Uncommitted messages in shards that were taken over', () => takeovers.readings);
  gauge('takeover_last_ms', 'Duration of the last failover, from map change to first fetch', () => takeovers.lastMs);
  gauge('watermarks_refused', 'Invalid progress watermarks from peers', () => watermarksRefused);
}

function fillStateMetrics(registry: Registry, state: StateStatus): void {
  const { gauge, counter } = metricsNamed(registry, 'lattice_state');
  gauge('documents', 'Documents in the CRDT state', state.docs);
  gauge('entries', 'Entries in the CRDT state, including tombstones', state.entries);
  gauge('removals', 'Tombstones not yet acknowledged by every peer', state.removals);
  gauge('log_bytes', 'Size of the change log', state.logBytes);
  gauge('checkpoint_bytes', 'Bytes of the last checkpoint', state.checkpointBytes);
  gauge('held', 'Deltas waiting for causal dependencies', state.held);
  gauge('whole', '0 while a large delta is being merged', Number(state.isWhole));
  const lag = addGauge(registry, 'lattice_state_peer_lag', 'Writes not acknowledged by the peer', ['peer']);
  for (const peer of state.peers) lag.set({ peer: peer.name }, peer.lag);
  counter('refused', 'Rejected peer messages', state.refused);
  counter('diverged', 'Times that a peer had the same version but different content', state.diverged);
}

export function fillStatisticsMetrics(registry: Registry, leftOut: Readonly<Record<string, number>>): void {
  const { counter } = metricsNamed(registry, 'lattice_statistics');
  counter('left_out', 'Inputs omitted from the fleet statistics', leftOut, 'cause');
}

export function fillFieldMetrics(registry: Registry, issues: number): void {
  addCounter(registry, 'lattice_field_issues_total', 'Fields that were not stored as they were sent').inc(issues);
}
