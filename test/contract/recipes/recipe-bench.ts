import { seededRandom } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { type Coordinator, type RecipeDeps, Session } from '../../../gateway/cluster/coordination/index.ts';
import { Bench, type CoordinatorCluster } from '../coordinator/bench.ts';

export interface RecipeCluster extends CoordinatorCluster {
  /** The clock of the clients. */
  clock: Clock;
}

/** Session TTL in ms. Tests against real engines wait it out, but it must outlast a busy machine's stalls. */
export const TTL_MS = 3_000;

export class RecipeBench extends Bench {
  #deps: RecipeDeps | undefined;

  openRecipes(cluster: RecipeCluster): void {
    this.open(cluster);
    this.#deps = { clock: cluster.clock, random: seededRandom('recipes') };
  }

  get deps(): RecipeDeps {
    if (this.#deps === undefined) throw new Error('The store was not started.');
    return this.#deps;
  }

  /** Opens a session, by default on the first client. */
  session(coordinator: Coordinator = this.store, deps: RecipeDeps = this.deps, ttlMs = TTL_MS): Promise<Session> {
    return Session.open(coordinator, deps, { ttlMs });
  }

  /** The create revisions of a queue's keys, in ascending order. */
  async queue(prefix: string): Promise<number[]> {
    const { keyValues } = await this.store.range({ prefix });
    return keyValues.map(({ createRevision }) => createRevision).toSorted((a, b) => a - b);
  }
}

/** The coordinator with some of its methods replaced. */
export function altered(coordinator: Coordinator, changes: Partial<Coordinator>): Coordinator {
  return new Proxy(coordinator, {
    get(target, name) {
      const method = Reflect.get(changes, name) ?? Reflect.get(target, name);
      return typeof method === 'function' ? method.bind(Reflect.has(changes, name) ? changes : target) : method;
    },
  });
}
