import { codeOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import type { RollupLevel } from '../../core/protocol/index.ts';

export interface RunningQuery {
  readonly id: number;
  readonly text: string;
  readonly database: string;
  readonly startMs: number;
  /** Set for the site's own queries, such as those of the rollup job. */
  readonly hasPriority: boolean;
  stopped: LatticeError | undefined;
  /** Set while the query waits for memory, or for its client to read; calling it ends the wait. */
  wake: (() => void) | undefined;
  usedBytes: number;
  /** The reservation: the statement's peak use, so that a streamed result keeps the room for its next batch. */
  heldBytes: number;
  /** The value of `usedBytes` before the current statement started. Undefined once the statement cannot be retried. */
  restartBytes: number | undefined;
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
  /** Statements that have waited for memory since startup. */
  queued: number;
}

export const INTERRUPTED = 'query interrupted';

const ENDED = new LatticeError('QUERY_LIMIT', INTERRUPTED);

const BUSY = 'concurrent queries have used up';

/** Large queries may fill LARGE_SHARE of the memory budget; a query that needs at most SMALL_SHARE counts as small. */
const LARGE_SHARE = 3 / 4;
const SMALL_SHARE = 1 / 64;
/** The limit of the queue: the share of the budget that waiting requests may occupy. */
const QUEUE_SHARE = 1 / 8;
export const QUEUE_MS_MAX = 30_000;
const MEMBER_RETRY_MS = 250;

/**
 * Running queries and their shared memory budget. A statement that lacks room releases its memory, waits in a FIFO queue, and runs
 * again with a larger reservation. Waiting statements hold only their requests, so they cannot deadlock. The last quarter of the
 * budget is for small and priority queries, and for statements that cannot run again.
 */
export class RunningQueries {
  readonly #queries = new Map<number, RunningQuery>();
  /** Waiting queries, with the bytes to reserve for each. */
  readonly #queue = new Map<RunningQuery, number>();
  readonly #bytesMax: number;
  #nextId = 1;
  #heldBytes = 0;
  #refused = 0;
  #queued = 0;

  constructor(bytesMax = Number.POSITIVE_INFINITY) {
    this.#bytesMax = bytesMax;
  }

  stats(): QueryStats {
    return { running: this.#queries.size, heldBytes: this.#heldBytes, refused: this.#refused, queued: this.#queued };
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
      usedBytes: 0,
      heldBytes: 0,
      restartBytes: undefined,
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
    query.usedBytes += bytes;
    if (query.usedBytes <= query.heldBytes) return;
    this.#makeRoom(query);
    this.#reserve(query, query.usedBytes);
  }

  /**
   * Runs a statement. If other queries leave it too little memory, queues it and runs it again. `work` must call `commit` before its first
   * side effect, such as sending rows, since it cannot be retried from then on. Throws STORE_BUSY if memory runs out after `commit`, if the
   * queue is full, or after waiting for QUEUE_MS_MAX.
   */
  async run<T>(query: RunningQuery, clock: Clock, work: (commit: () => void) => Promise<T>): Promise<T> {
    const commit = (): void => {
      if (query.stopped !== undefined) throw query.stopped;
      query.restartBytes = undefined;
    };
    commit();
    query.restartBytes = query.usedBytes;
    this.#reserve(query, query.usedBytes);
    this.#admit();
    for (let deadlineMs: number | undefined; ;) {
      try {
        return await work(commit);
      } catch (error) {
        // Retries only if concurrent queries used up the memory. This checks the message rather than the code STORE_BUSY, since the same
        // error has the code QUERY_LIMIT when it comes from another store of the group.
        if (query.restartBytes === undefined || !messageOf(error).includes(BUSY)) throw error;
        if (deadlineMs === undefined) this.#queued++;
        deadlineMs ??= clock.monotonicMs() + QUEUE_MS_MAX;
        if (codeOf(error) !== 'STORE_BUSY') await delay(clock, MEMBER_RETRY_MS);
        await this.#wait(query, clock, deadlineMs - clock.monotonicMs());
      }
    }
  }

  /** Stops a query. Its memory counts as free at once, since it ends at its next step. */
  stop(query: RunningQuery, reason = ENDED): void {
    query.restartBytes = undefined;
    this.#evict(query, reason);
    this.#admit();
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

  #reserve(query: RunningQuery, bytes: number): void {
    this.#heldBytes += bytes - query.heldBytes;
    query.heldBytes = bytes;
  }

  #evict(query: RunningQuery, reason = this.#busy()): LatticeError {
    this.#reserve(query, query.restartBytes ?? 0);
    this.#queue.delete(query);
    query.stopped ??= reason;
    query.wake?.();
    return reason;
  }

  async #wait(query: RunningQuery, clock: Clock, leftMs: number): Promise<void> {
    const { usedBytes, restartBytes } = query;
    const busy = this.#evict(query);
    const queueBytes = [...this.#queue.keys()].reduce((sum, { heldBytes }) => sum + heldBytes, query.heldBytes);
    if (restartBytes === undefined || leftMs <= 0 || queueBytes > QUEUE_SHARE * this.#bytesMax) throw busy;
    query.stopped = undefined;
    query.usedBytes = restartBytes;
    // Reserve up to twice what the failed attempt used, so that a growing statement needs few retries.
    this.#queue.set(query, Math.min(2 * usedBytes, Math.floor((usedBytes + LARGE_SHARE * this.#bytesMax) / 2)));
    const timer = clock.setTimer(leftMs, () => this.stop(query, busy));
    await new Promise<void>((resolve) => {
      query.wake = resolve;
      this.#admit();
    });
    timer.cancel();
    query.wake = undefined;
    if (query.stopped !== undefined) throw query.stopped;
  }

  #admit(): void {
    for (const [query, bytes] of this.#queue) {
      if (this.#exceeds(query, bytes, 1) || this.#isCrowded(query, bytes)) return;
      this.#queue.delete(query);
      this.#reserve(query, bytes);
      query.wake?.();
    }
  }

  #exceeds(query: RunningQuery, bytes: number, share: number): boolean {
    return this.#heldBytes - query.heldBytes + bytes > share * this.#bytesMax;
  }

  /**
   * Whether reserving `bytes` would exceed the share of memory that large queries may fill. Always false if no other large query is
   * running, since a stream of small queries could otherwise starve this one.
   */
  #isCrowded(query: RunningQuery, bytes: number): boolean {
    return this.#exceeds(query, bytes, LARGE_SHARE) && this.#others(query).some((one) => this.#isLarge(one.heldBytes));
  }

  #isLarge(bytes: number): boolean {
    return bytes > SMALL_SHARE * this.#bytesMax;
  }

  #others(query: RunningQuery): RunningQuery[] {
    return this.list().filter((other) => other !== query && other.stopped === undefined && !this.#queue.has(other));
  }

  #makeRoom(query: RunningQuery): void {
    const { usedBytes, heldBytes, hasPriority, restartBytes } = query;
    if (usedBytes > LARGE_SHARE * this.#bytesMax) {
      const advice = 'use a shorter time range, a longer GROUP BY interval or fewer series';
      throw new LatticeError('QUERY_LIMIT', `the query needs more memory than ${this.#limit} allows; ${advice}`);
    }
    if (restartBytes !== undefined && !hasPriority && this.#isLarge(usedBytes)) {
      const overtakes = this.#queue.size > 0 && !this.#isLarge(heldBytes);
      if (overtakes || this.#isCrowded(query, usedBytes)) throw this.#evict(query);
    }
    while (this.#exceeds(query, usedBytes, 1)) {
      const victim = this.#victimFor(query);
      if (victim === undefined) throw this.#evict(query);
      this.#evict(victim);
    }
  }

  /**
   * Picks a query to stop for its memory: the newest that can run again. If there is none, a small or priority query picks the
   * largest that is waiting for its client, or else the largest overall.
   */
  #victimFor(query: RunningQuery): RunningQuery | undefined {
    const { id, hasPriority, usedBytes, restartBytes } = query;
    const others = this.#others(query).filter((other) => !other.hasPriority);
    const newest = others.findLast((other) => other.heldBytes > (other.restartBytes ?? other.heldBytes));
    if (newest !== undefined) return hasPriority || restartBytes === undefined || newest.id > id ? newest : undefined;
    if (!hasPriority && this.#isLarge(usedBytes)) return undefined;
    others.sort((a, b) => b.heldBytes - a.heldBytes);
    return (
      others.find(({ wake }) => wake !== undefined) ??
      others.find(({ heldBytes }) => hasPriority || heldBytes > usedBytes)
    );
  }

  #busy(): LatticeError {
    return new LatticeError('STORE_BUSY', `${BUSY} ${this.#limit}; try again`);
  }

  get #limit(): string {
    return `limits.queryMemoryBytesMax = ${this.#bytesMax}`;
  }
}
