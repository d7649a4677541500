import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { EXIT } from '../../../core/base/errors/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { meshShards } from '../../clients/mesh-shards.ts';
import { shardRows, shardsText } from '../../views/shards-table.ts';

/** Exit code 1 if a shard has no standby although there are several gateways. Throws UNREACHABLE. */
export async function shards(options: { data: string; each: boolean; json: boolean }): Promise<number> {
  const mesh = await meshShards(loadEndpoints(resolve(options.data)));
  if (options.json) {
    const { epoch, term, members, weights } = mesh.map;
    io().stdout.write(`${JSON.stringify({ epoch, term, members, weights, shards: shardRows(mesh) })}\n`);
  } else {
    io().stdout.write(`${shardsText(mesh, options.each)}\n`);
  }
  const isHealthy = mesh.map.members.length < 2 || mesh.map.shards.every(({ standBy }) => standBy !== undefined);
  return isHealthy ? EXIT.ok : EXIT.failed;
}
