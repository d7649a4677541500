import {
  type Driver,
  hasPolicies,
  outputOf,
  type StoreConfig,
  type StoreDeps,
} from '../../core/clients/store-client/index.ts';
import { EmbeddedStoreClient } from './embedded-client/store.ts';
import { GroupClient, memberClients } from './group-client.ts';
import { InfluxBucket } from './influx/bucket.ts';
import { InfluxStore } from './influx/store.ts';
import { LineProtocolStore } from './line-protocol-client/store.ts';
import { PostgresStore } from './postgres/store.ts';
import type { RepairSide } from './repair/index.ts';
import type { FencedStore, TimeSeriesStore } from './types.ts';
import { VictoriaStore } from './victoria/index.ts';

const WRITERS: Record<Driver, (config: StoreConfig, deps: StoreDeps) => TimeSeriesStore> = {
  embedded: (config, deps) =>
    config.group === undefined ? new EmbeddedStoreClient(config, deps) : new GroupClient(config, config.group, deps),
  influx: (config, deps) =>
    config.bucket === undefined ? new InfluxStore(config, deps) : new InfluxBucket(config, config.bucket, deps),
  victoriametrics: (config, deps) => new VictoriaStore(config, deps),
  'line-protocol': (config, deps) => new LineProtocolStore(config, deps),
  postgres: (config, deps) => new PostgresStore(config, deps),
};

/** Does not connect until the first call. */
export function createStore(config: StoreConfig, deps: StoreDeps): TimeSeriesStore {
  return WRITERS[config.driver](config, deps);
}

/** The replication targets: the store itself, or each member of its group. */
export function copyTargets(config: StoreConfig, store: TimeSeriesStore, deps: StoreDeps): TimeSeriesStore[] {
  return config.group === undefined ? [store] : memberClients(config, config.group, deps);
}

/** A client for repair; undefined if the engine does not support it. `member` selects one store of a group. */
export function repairSide(config: StoreConfig, deps: StoreDeps, member?: string): RepairSide | undefined {
  return hasPolicies(config) ? new EmbeddedStoreClient(config, deps, member) : undefined;
}

/** Undefined if the store does not check fencing tokens. */
export function asFencedStore(store: TimeSeriesStore): FencedStore | undefined {
  return store instanceof EmbeddedStoreClient || store instanceof GroupClient ? store : undefined;
}

/**
 * A client that writes rollups to InfluxDB 1.x. InfluxDB ignores fencing tokens, so it cannot reject a late write from a former leader;
 * docs/design/edits.md describes the consequences.
 */
export function influxRollupStore(config: StoreConfig, deps: StoreDeps): FencedStore | undefined {
  return hasPolicies(config) && !outputOf(config).isEmbedded ? new EmbeddedStoreClient(config, deps) : undefined;
}

export type RollupMember = Pick<EmbeddedStoreClient, 'query' | 'rollUp' | 'close'>;

/** A client for each store that holds rollups; none for an engine without retention policies. */
export function rollupMembers(config: StoreConfig, deps: StoreDeps): RollupMember[] {
  if (!hasPolicies(config)) return [];
  const members = config.group?.members ?? [{ name: undefined, url: config.url }];
  return members.map(({ name, url }) => new EmbeddedStoreClient({ ...config, url }, deps, name));
}

export function asGroup(store: TimeSeriesStore): Pick<GroupClient, 'noteBehind'> | undefined {
  return store instanceof GroupClient ? store : undefined;
}
