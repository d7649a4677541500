import { readFile } from 'node:fs/promises';
import { errnoOf } from '../../../core/errors/index.ts';
import { writeFileAtomic } from '../../../core/files/index.ts';
import { decodeShardMap, encodeShardMap, type ShardMap } from '../../../core/protocol/index.ts';

/*
 * The map that a gateway went by last. After a start it goes on by it until it hears of a newer one: its session at the broker
 * holds the readings of these shards, and without a majority there is nobody to ask.
 */

/** Undefined on the first start, and when the file cannot be read: then the rule without a map holds until there is one. */
export async function loadMap(path: string): Promise<ShardMap | undefined> {
  try {
    const map = decodeShardMap(await readFile(path, 'utf8'));
    return map.shards.length > 0 ? map : undefined;
  } catch (error) {
    const isDiskFault = errnoOf(error) !== undefined && errnoOf(error) !== 'ENOENT';
    if (isDiskFault) throw error;
    return undefined;
  }
}

export async function saveMap(path: string, map: ShardMap): Promise<void> {
  await writeFileAtomic(path, encodeShardMap(map));
}
