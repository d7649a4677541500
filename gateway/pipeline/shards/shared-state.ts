import { LatticeError } from '../../../core/base/errors/index.ts';
import { decodeShardMap, SHARD_WEIGHT_MAX, type ShardMap } from '../../../core/protocol/index.ts';
import type { Coordinator, KeyValue, ReadOptions } from '../../cluster/coordination/index.ts';
import { decodeReport, type ShardReport } from './core/index.ts';
import { kindOfKey, SHARDS_KEY } from './keys.ts';

/** The shard map and the gateways' weights and reports, as of one revision of the KV store. */
export interface SharedShards {
  map: ShardMap | undefined;
  /** The map's revision; 0 if there is none. */
  modRevision: number;
  setWeights: Map<string, number>;
  reports: Map<string, ShardReport>;
  revision: number;
}

/** Rejects with COORDINATION_REJECTED for an invalid map. */
export async function readShards(group: Pick<Coordinator, 'range'>, options?: ReadOptions): Promise<SharedShards> {
  const { keyValues, revision } = await group.range({ prefix: SHARDS_KEY }, options);
  const shared: SharedShards = {
    map: undefined,
    modRevision: 0,
    revision,
    setWeights: new Map(),
    reports: new Map(),
  };
  for (const found of keyValues) {
    const of = kindOfKey(found.key);
    if (of?.kind === 'map') {
      shared.map = mapIn(found);
      shared.modRevision = found.modRevision;
    } else if (of?.kind === 'weight') {
      const weight = weightIn(found.value);
      if (weight !== undefined) shared.setWeights.set(of.gateway, weight);
    } else if (of?.kind === 'report') {
      const report = decodeReport(found.value);
      if (report !== undefined) shared.reports.set(of.gateway, report);
    }
  }
  return shared;
}

/** Decodes the stored map. An invalid one throws COORDINATION_REJECTED, since starting over with a new map would reuse epochs. */
export function mapIn({ value }: Pick<KeyValue, 'value'>): ShardMap {
  try {
    return decodeShardMap(value);
  } catch (cause) {
    throw new LatticeError('COORDINATION_REJECTED', `${SHARDS_KEY} does not contain a valid shard map.`, { cause });
  }
}

function weightIn(text: string): number | undefined {
  const weight = Number(text);
  return text.trim() !== '' && weight >= 0 && weight <= SHARD_WEIGHT_MAX ? weight : undefined;
}
