import type { Registry } from 'prom-client';
import { addGauge } from '../../core/http/index.ts';
import type { GatewayStatus, ShardsStatus } from '../../core/wire/index.ts';
import { fillMembershipMetrics } from './membership-metrics.ts';
import { fillStateMetrics } from './state-metrics.ts';
import { fillRepairMetrics, fillStoreMetrics } from './store-metrics.ts';
import { fillTimeMetrics } from './time-metrics.ts';

/** Puts one status of a gateway into a registry. */
export function fillMetrics(registry: Registry, status: GatewayStatus): void {
  const gauge = (name: string, help: string, value: (status: GatewayStatus) => number): void => {
    addGauge(registry, `lattice_gateway_${name}`, help).set(value(status));
  };
  gauge('readings_sent', 'Readings that devices have numbered', ({ account }) => account.sent);
  gauge('readings_stored', 'Readings that the store has', ({ account }) => account.stored);
  gauge('readings_buffered', 'Readings on disk that the store does not have yet', ({ account }) => account.buffered);
  gauge('readings_rejected', 'Readings that the store refused for good', ({ account }) => account.rejected);
  gauge('readings_lost', 'Readings that damage to the disk has cost', ({ account }) => account.lost);
  gauge(
    'readings_dropped',
    'Readings that were declared dropped, by devices or at a bound of the buffer',
    ({ account }) => account.dropped,
  );
  gauge('readings_missing', 'Sequence numbers that were not seen', ({ account }) => account.missing);
  gauge('readings_duplicate', 'Readings that came again and were left out', ({ account }) => account.duplicates);
  gauge('payloads_refused', 'Payloads that were no readings', ({ account }) => account.refused);
  gauge('buffer_bytes', 'Bytes of the buffer on disk', ({ buffer }) => buffer.bytes);
  gauge(
    'buffer_damaged_records',
    'Records of the buffer that damage to the disk has cost',
    ({ buffer }) => buffer.lostPositions,
  );
  gauge(
    'buffer_given_up',
    'Readings given up at a bound of the buffer since the start',
    ({ buffer }) => buffer.givenUp ?? 0,
  );
  gauge('broker_up', '1 when connected to the broker', ({ brokerUp }) => Number(brokerUp));
  gauge('store_up', '1 when the store took the last write', ({ storeUp }) => Number(storeUp));
  gauge('devices', 'Devices known', ({ devices }) => devices);
  gauge('shards', 'Shards owned', ({ shards }) => shards.length);
  gauge('stored_latency_p50_ms', 'Device stamp to stored, median', ({ latencyMs }) => latencyMs.p50);
  gauge('stored_latency_p99_ms', 'Device stamp to stored, 99th percentile', ({ latencyMs }) => latencyMs.p99);
  const { agreement, time, sharding, membership, state, stores } = status;
  if (stores !== undefined) fillStoreMetrics(registry, stores);
  if (status.repairs !== undefined) fillRepairMetrics(registry, status.repairs);
  if (state !== undefined) fillStateMetrics(registry, state);
  if (membership !== undefined) fillMembershipMetrics(registry, membership);
  if (sharding !== undefined) fillShardMetrics(gauge, sharding);
  if (time !== undefined) fillTimeMetrics(registry, status.id, time);
  if (agreement === undefined) return;
  gauge('agreement_term', 'Term of the group that the gateways of the site form', () => agreement.term);
  gauge('agreement_is_leader', '1 when this gateway leads its site', () => Number(agreement.role === 'leader'));
  gauge('agreement_has_leader', '1 when this gateway knows a leader', () => Number(agreement.leader !== undefined));
  gauge('agreement_commit_index', 'Newest entry that is agreed on', () => agreement.commit ?? 0);
  gauge('agreement_applied_index', 'Newest entry that is carried out here', () => agreement.applied ?? 0);
}

type SetGauge = (name: string, help: string, value: () => number) => void;

function fillShardMetrics(gauge: SetGauge, sharding: ShardsStatus): void {
  const { epoch, standsBy, next, withoutStandBy, standByLog, takeovers, watermarksRefused } = sharding;
  gauge('shards_epoch', 'Epoch of the map of shards that it goes by', () => epoch);
  gauge('shards_stood_by', 'Shards that it stands by for', () => standsBy.length);
  gauge('shards_next', 'Shards that it is about to own or to stand by for', () => next.length);
  gauge('shards_without_stand_by', 'Shards of the site that nobody stands by for', () => withoutStandBy);
  gauge('stand_by_log_bytes', 'Bytes on disk of readings that others own', () => standByLog.bytes);
  gauge('stand_by_log_records', 'Of them, those that their owners may not have stored', () => standByLog.records);
  gauge('stand_by_log_dropped', 'Of them, those that went at the bound', () => standByLog.dropped);
  gauge('takeover_shards', 'Shards taken over from owners that died', () => takeovers.shards);
  gauge('takeover_readings', 'Messages that those owners had not stored', () => takeovers.readings);
  gauge('takeover_last_ms', 'How long the last takeover took, from the map to the buffer', () => takeovers.lastMs);
  gauge('readings_healed', 'Messages stored for owners that had passed them over', () => takeovers.healed);
  gauge('watermarks_refused', 'What others told of their progress that was not understood', () => watermarksRefused);
}
