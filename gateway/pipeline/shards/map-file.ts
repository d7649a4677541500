import { errnoOf } from '../../../core/errors/index.ts';
import { loadMirrored, writeMirrored } from '../../../core/files/index.ts';
import { decodeShardMap, encodeShardMap, type ShardMap } from '../../../core/protocol/index.ts';

/*
 * The map that a gateway went by last. After a start it goes on by it until it hears of a newer one: its session at the broker
 * holds the readings of these shards, and without a majority there is nobody to ask.
 */

/** Undefined on the first start, and when the file cannot be read: then the rule without a map holds until there is one. */
export async function loadMap(path: string): Promise<ShardMap | undefined> {
  try {
    const map = await loadMirrored(path, (content) => decodeShardMap(content.toString()), { isPlain: true });
    return map !== undefined && map.shards.length > 0 ? map : undefined;
  } catch (error) {
    if (errnoOf(error) !== undefined) throw error;
    return undefined;
  }
}

export async function saveMap(path: string, map: ShardMap): Promise<void> {
  await writeMirrored(path, encodeShardMap(map), { isPlain: true });
}
