import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/errors/index.ts';
import type { ShardMap } from '../../../core/protocol/index.ts';
import type { Random } from '../../../core/random/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import { type Coordinator, retrying } from '../../cluster/coordination/index.ts';
import { SHARDS_KEY } from './keys.ts';
import { mapIn } from './shared-state.ts';

const RETRY_MS = 1_000;

export interface MapWatchOptions {
  group: Pick<Coordinator, 'get' | 'range' | 'watch'>;
  clock: Clock;
  random: Random;
  log: Logger;
}

/** Yields the current map and later ones, possibly skipping some, until the signal aborts. */
export async function* watchMap(options: MapWatchOptions, signal: AbortSignal): AsyncGenerator<ShardMap, void, void> {
  const { group, clock, log } = options;
  let epoch = 0;
  while (!signal.aborted) {
    try {
      const { keyValues, revision } = await retrying(options, signal, () =>
        group.range({ key: SHARDS_KEY }, { signal }),
      );
      const found = keyValues[0] && mapIn(keyValues[0]);
      if (found !== undefined && found.epoch > epoch) {
        epoch = found.epoch;
        yield found;
      }
      for await (const { events } of group.watch({ key: SHARDS_KEY }, { fromRevision: revision + 1, signal })) {
        const last = events.findLast((event) => event.type === 'put');
        const map = last && mapIn(last.keyValue);
        if (map === undefined || map.epoch <= epoch) continue;
        epoch = map.epoch;
        yield map;
      }
    } catch (error) {
      if (signal.aborted) return;
      // After a compaction, the next iteration reads the current map.
      if (codeOf(error) === 'REVISION_COMPACTED') continue;
      log.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to read the shard map');
      await delay(clock, RETRY_MS, signal);
    }
  }
}
