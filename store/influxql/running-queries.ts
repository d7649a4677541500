import { LatticeError } from '../../core/errors/index.ts';
import type { RollupLevel } from '../../core/protocol/index.ts';

export interface RunningQuery {
  readonly id: number;
  readonly text: string;
  readonly database: string;
  readonly startMs: number;
  /** Set for the site's own queries, such as those of the rollup job. */
  readonly hasPriority: boolean;
  /** Why it has to end, once it has. */
  stopped: LatticeError | undefined;
  /** Set while it waits for its client to read; ends the wait. */
  wake: (() => void) | undefined;
  /** An estimate of its memory. */
  heldBytes: number;
  /** When it has to let other work go first. */
  turnEndMs: number;
  /** Where its rows came from, so that one can see whether rollups were of use. */
  readonly rowsRead: Record<'readings' | RollupLevel, number>;
}

export interface QueryStats {
  running: number;
  heldBytes: number;
  /** Queries that a limit ended, since the start. */
  refused: number;
}

export const INTERRUPTED = 'query interrupted';

const ENDED = new LatticeError('QUERY_LIMIT', INTERRUPTED);

/** Shares of the budget: what large queries may fill, and what a small one holds at most. */
const LARGE_SHARE = 3 / 4;
const SMALL_SHARE = 1 / 16;

/**
 * The queries that are being answered, and their common memory budget. Large queries are refused once three quarters of it are
 * in use. Small queries and those with priority may use the rest, and beyond that they evict others.
 */
export class RunningQueries {
  readonly #queries = new Map<number, RunningQuery>();
  readonly #bytesMax: number;
  #nextId = 1;
  #heldBytes = 0;
  #refused = 0;

  constructor(bytesMax = Number.POSITIVE_INFINITY) {
    this.#bytesMax = bytesMax;
  }

  stats(): QueryStats {
    return { running: this.#queries.size, heldBytes: this.#heldBytes, refused: this.#refused };
  }

  start(text: string, database: string, startMs: number, hasPriority = false): RunningQuery {
    const query: RunningQuery = {
      id: this.#nextId++,
      text,
      database,
      startMs,
      hasPriority,
      stopped: undefined,
      wake: undefined,
      heldBytes: 0,
      turnEndMs: startMs,
      rowsRead: { readings: 0, '1m': 0, '1h': 0 },
    };
    this.#queries.set(query.id, query);
    return query;
  }

  end(query: RunningQuery): void {
    this.stop(query);
    this.#queries.delete(query.id);
  }

  countRefusal(): void {
    this.#refused++;
  }

  /**
   * Takes bytes from the budget, or returns them if negative. Takes nothing and throws QUERY_LIMIT if the query is too large by
   * itself, STORE_BUSY if others leave no room, or the reason why it was stopped.
   */
  hold(query: RunningQuery, bytes: number): void {
    if (query.stopped !== undefined) {
      if (bytes > 0) throw query.stopped;
      return;
    }
    if (bytes > 0 && this.#heldBytes + bytes > LARGE_SHARE * this.#bytesMax) this.#makeRoom(query, bytes);
    query.heldBytes += bytes;
    this.#heldBytes += bytes;
  }

  /** The query ends at its next step, so its memory counts as free. */
  stop(query: RunningQuery, reason = ENDED): void {
    this.hold(query, -query.heldBytes);
    query.stopped ??= reason;
    query.wake?.();
  }

  list(): RunningQuery[] {
    return [...this.#queries.values()];
  }

  /** Throws QUERY_SYNTAX when there is none of that number. */
  kill(id: number): void {
    const query = this.#queries.get(id);
    if (query === undefined) throw new LatticeError('QUERY_SYNTAX', `no such query id: ${id}`);
    this.stop(query);
  }

  #makeRoom(query: RunningQuery, bytes: number): void {
    const wanted = query.heldBytes + bytes;
    if (wanted > LARGE_SHARE * this.#bytesMax) {
      const advice = 'use a shorter time range, a longer GROUP BY interval or fewer series';
      throw new LatticeError('QUERY_LIMIT', `the query needs more memory than ${this.#limit} allows; ${advice}`);
    }
    if (!query.hasPriority && wanted > SMALL_SHARE * this.#bytesMax) throw this.#busy();
    while (this.#heldBytes + bytes > this.#bytesMax) {
      const victim = this.#victimFor(query, wanted);
      if (victim === undefined) throw this.#busy();
      this.stop(victim, this.#busy());
    }
  }

  /** The largest query that waits for its client, or else the largest one. */
  #victimFor(query: RunningQuery, wanted: number): RunningQuery | undefined {
    const others = this.list().filter((other) => other !== query && !other.hasPriority && other.heldBytes > 0);
    others.sort((a, b) => b.heldBytes - a.heldBytes);
    return (
      others.find(({ wake }) => wake !== undefined) ??
      others.find(({ heldBytes }) => query.hasPriority || heldBytes > wanted)
    );
  }

  #busy(): LatticeError {
    return new LatticeError('STORE_BUSY', `concurrent queries have used up ${this.#limit}; try again`);
  }

  get #limit(): string {
    return `limits.queryMemoryBytesMax = ${this.#bytesMax}`;
  }
}
