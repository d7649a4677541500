import { hasPolicies, type StoreConfig, type StoreDeps } from '../../core/store-client/index.ts';
import { EmbeddedStoreClient } from './embedded-client/index.ts';
import { GroupClient, memberClients } from './group-client.ts';
import { InfluxBucket, InfluxStore } from './influx/index.ts';
import { LineProtocolStore } from './line-protocol-client/index.ts';
import type { RepairSide } from './repair/index.ts';
import type { FencedStore, TimeSeriesStore } from './types.ts';
import { VictoriaStore } from './victoria/index.ts';

/** The store of a configuration. Nothing is sent before the first call. */
export function createStore(config: StoreConfig, deps: StoreDeps): TimeSeriesStore {
  switch (config.driver) {
    case 'embedded':
      return config.group === undefined
        ? new EmbeddedStoreClient(config, deps)
        : new GroupClient(config, config.group, deps);
    case 'influx':
      return config.bucket === undefined
        ? new InfluxStore(config, deps)
        : new InfluxBucket(config, config.bucket, deps);
    case 'victoriametrics':
      return new VictoriaStore(config, deps);
    case 'line-protocol':
      return new LineProtocolStore(config, deps);
  }
}

/** What readings are copied to, each at its own pace: the store itself, or every store of a group. */
export function copyTargets(config: StoreConfig, store: TimeSeriesStore, deps: StoreDeps): TimeSeriesStore[] {
  return config.group === undefined ? [store] : memberClients(config, config.group, deps);
}

/** A store that can be repaired, and others from it; undefined when it cannot be asked. `member`: of a group, that store alone. */
export function repairSide(config: StoreConfig, deps: StoreDeps, member?: string): RepairSide | undefined {
  // Repair creates databases and retention policies, which a bucket does not have.
  const isAsked = config.driver === 'embedded' || (config.driver === 'influx' && config.bucket === undefined);
  return isAsked ? new EmbeddedStoreClient(config, deps, member) : undefined;
}

/** The store as one that checks fencing tokens; undefined when it is not. */
export function asFencedStore(store: TimeSeriesStore): FencedStore | undefined {
  return store instanceof EmbeddedStoreClient || store instanceof GroupClient ? store : undefined;
}

/** InfluxDB 1.x ignores fencing tokens. Rollups can do without, since a deposed leader computes them from the same readings. */
export function influxRollupStore(config: StoreConfig, deps: StoreDeps): FencedStore | undefined {
  return config.driver === 'influx' && config.bucket === undefined ? new EmbeddedStoreClient(config, deps) : undefined;
}

export type RollupMember = Pick<EmbeddedStoreClient, 'query' | 'rollUp' | 'close'>;

/** The stores that hold rollups, each by itself; none for an engine without retention policies. */
export function rollupMembers(config: StoreConfig, deps: StoreDeps): RollupMember[] {
  if (!hasPolicies(config)) return [];
  const members = config.group?.members ?? [{ name: undefined, url: config.url }];
  return members.map(({ name, url }) => new EmbeddedStoreClient({ ...config, url }, deps, name));
}

/** The store as a group that can be told which of its members lack readings; undefined when it is none. */
export function asGroup(store: TimeSeriesStore): Pick<GroupClient, 'noteBehind'> | undefined {
  return store instanceof GroupClient ? store : undefined;
}
