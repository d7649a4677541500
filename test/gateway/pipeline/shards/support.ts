import type { ShardMap } from '../../../../core/protocol/index.ts';
import type { Coordinator, ReadOptions } from '../../../../gateway/cluster/coordination/index.ts';
import type { Suspicions } from '../../../../gateway/pipeline/shards/index.ts';
import { SHARDS_KEY } from '../../../../gateway/pipeline/shards/keys.ts';
import { mapIn } from '../../../../gateway/pipeline/shards/shared-state.ts';

/** A failure detector controlled by the test. */
export class TestSuspicions implements Suspicions {
  #dead: ReadonlySet<string> = new Set();
  readonly #listeners = new Set<() => void>();

  dead(): ReadonlySet<string> {
    return this.#dead;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  suspect(...names: string[]): void {
    this.#dead = new Set(names);
    for (const listener of this.#listeners) listener();
  }
}

/** Undefined until a leader has written a map. Rejects with COORDINATION_REJECTED for an invalid one. */
export async function currentMap(
  group: Pick<Coordinator, 'get'>,
  options?: ReadOptions,
): Promise<ShardMap | undefined> {
  const found = await group.get(SHARDS_KEY, options);
  return found && mapIn(found);
}
