import { LatticeError } from '../../core/errors/index.ts';
import type { RollupLevel } from '../../core/protocol/index.ts';

export interface RunningQuery {
  readonly id: number;
  readonly text: string;
  readonly database: string;
  readonly startMs: number;
  isKilled: boolean;
  /** Rows that it holds in memory, until it is answered. */
  heldRows: number;
  /** Where its rows came from, so that one can see whether rollups were of use. */
  readonly rowsRead: Record<'readings' | RollupLevel, number>;
}

/** The queries that are being answered, for SHOW QUERIES and KILL QUERY. */
export class RunningQueries {
  readonly #queries = new Map<number, RunningQuery>();
  #nextId = 1;
  #heldRows = 0;

  /** Of all of them. */
  get heldRows(): number {
    return this.#heldRows;
  }

  start(text: string, database: string, startMs: number): RunningQuery {
    const rowsRead = { readings: 0, '1m': 0, '1h': 0 };
    const query: RunningQuery = { id: this.#nextId++, text, database, startMs, isKilled: false, heldRows: 0, rowsRead };
    this.#queries.set(query.id, query);
    return query;
  }

  end(query: RunningQuery): void {
    if (this.#queries.delete(query.id)) this.#heldRows -= query.heldRows;
  }

  hold(query: RunningQuery, rows: number): void {
    query.heldRows += rows;
    this.#heldRows += rows;
  }

  list(): RunningQuery[] {
    return [...this.#queries.values()];
  }

  /** The query ends at its next pause. Throws QUERY_SYNTAX when there is none of that number. */
  kill(id: number): void {
    const query = this.#queries.get(id);
    if (query === undefined) throw new LatticeError('QUERY_SYNTAX', `no such query id: ${id}`);
    query.isKilled = true;
  }
}
