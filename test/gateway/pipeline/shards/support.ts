import type { Suspicions } from '../../../../gateway/pipeline/shards/index.ts';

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
