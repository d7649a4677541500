import { LatticeError } from '../../core/errors/index.ts';
import type { RollupLevel } from '../../core/protocol/index.ts';

export interface RunningQuery {
  readonly id: number;
  readonly text: string;
  readonly database: string;
  readonly startMs: number;
  /** Set for the site's own queries, such as those of the rollup job. */
  readonly hasPriority: boolean;
  stopped: LatticeError | undefined;
  /** Set while the query waits for its client to read; calling it ends the wait. */
  wake: (() => void) | undefined;
  heldBytes: number;
  /** End of the current time slice. */
  turnEndMs: number;
  /** Rows read per source, which shows whether rollups were used. */
  readonly rowsRead: Record<'readings' | RollupLevel, number>;
}

export interface QueryStats {
  running: number;
  heldBytes: number;
  /** Queries ended by a limit since startup. */
  refused: number;
}

export const INTERRUPTED = 'query interrupted';

const ENDED = new LatticeError('QUERY_LIMIT', INTERRUPTED);

/** Large queries may fill LARGE_SHARE of the memory budget; a query that needs at most SMALL_SHARE counts as small. */
const LARGE_SHARE = 3 / 4;
const SMALL_SHARE = 1 / 16;

/**
 * Running queries and their shared memory budget. Large queries are refused once it is three quarters full. Small and priority
 * queries may use the rest, and then evict others.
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
   * Reserves bytes, or releases them if negative. Throws QUERY_LIMIT if the query alone is too large, STORE_BUSY if other queries
   * leave no room, or the error that stopped it.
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

  /** Stops a query. Its memory counts as free at once, since it ends at its next step. */
  stop(query: RunningQuery, reason = ENDED): void {
    this.hold(query, -query.heldBytes);
    query.stopped ??= reason;
    query.wake?.();
  }

  list(): RunningQuery[] {
    return [...this.#queries.values()];
  }

  /** Throws QUERY_SYNTAX for an unknown id. */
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

  /** Picks a query to stop for its memory: the largest that is waiting for its client, or else the largest overall. */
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
