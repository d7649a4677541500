import { errnoOf } from '../../../core/base/errors/index.ts';
import { loadMirrored, writeMirrored } from '../../../core/base/files/index.ts';
import { decodeShardMap, encodeShardMap, type ShardMap } from '../../../core/protocol/index.ts';

/* The last applied shard map. A restarted gateway uses it until it gets a newer one, which lets it ingest without a quorum. */

/** Undefined on the first start or for an invalid file; shards are then assigned by hashing. */
export async function loadMap(path: string): Promise<ShardMap | undefined> {
  try {
    return await loadMirrored(path, (content) => decodeShardMap(content.toString()), { isPlain: true });
  } catch (error) {
    if (errnoOf(error) !== undefined) throw error;
    return undefined;
  }
}

export async function saveMap(path: string, map: ShardMap): Promise<void> {
  await writeMirrored(path, encodeShardMap(map), { isPlain: true });
}
