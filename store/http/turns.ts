import type { RunningQuery } from '../influxql/index.ts';

/**
 * Runs one query per event loop iteration, so that write latency does not grow with the number of queries. Every second turn goes
 * to the query that has had the fewest, which keeps short queries fast; the rest are round robin.
 */
export class Turns {
  readonly #waiting: { query: RunningQuery; resume(): void }[] = [];
  readonly #taken = new WeakMap<RunningQuery, number>();
  #count = 0;

  wait(query: RunningQuery): Promise<void> {
    return new Promise((resume) => {
      if (this.#waiting.push({ query, resume }) === 1) setImmediate(() => this.#next());
    });
  }

  #next(): void {
    // A stopped query goes first, since it only has to release its memory.
    const ranks = this.#waiting.map(({ query }) => (query.stopped === undefined ? (this.#taken.get(query) ?? 0) : -1));
    const lowest = ranks.reduce((a, b) => Math.min(a, b));
    const at = lowest < 0 || this.#count++ % 2 === 0 ? ranks.indexOf(lowest) : 0;
    for (const { query, resume } of this.#waiting.splice(at, 1)) {
      this.#taken.set(query, (ranks[at] as number) + 1);
      resume();
    }
    if (this.#waiting.length > 0) setImmediate(() => this.#next());
  }
}
