import type { Account } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import type { RollupLevel } from '../../core/protocol/index.ts';
import type { Database, Engine, Field, Measurement, RetentionPolicy, ScanRow, Series } from '../engine/index.ts';
import type { RunningQueries, RunningQuery } from './running-queries.ts';

export interface QueryLimits {
  queryMsMax: number;
  queryRowsMax: number;
  queryPointsMax: number;
  queryBucketsMax: number;
}

export interface QueryContext {
  engine: Engine;
  /** The request's `db` and `rp`. */
  database: string | undefined;
  policy: string | undefined;
  nowNs: bigint;
  limits: QueryLimits;
  /** Lets other work of the process go first. */
  pause(): Promise<void>;
  monotonicMs(): number;
  running: RunningQueries;
  /** The query that the statement belongs to. */
  query: RunningQuery;
  accounts: readonly Pick<Account, 'username' | 'role'>[];
}

export function databaseOf(context: QueryContext, name: string | undefined): Database {
  const wanted = name ?? context.database;
  if (wanted === undefined) throw new LatticeError('QUERY_SYNTAX', 'database name required');
  const database = context.engine.database(wanted);
  if (database === undefined) throw new LatticeError('STORE_NOT_FOUND', `database not found: ${wanted}`);
  return database;
}

export function policyOf(context: QueryContext, database: Database, name: string | undefined): RetentionPolicy {
  const wanted = name ?? (database.name === context.database ? context.policy : undefined);
  const policy = wanted === undefined ? database.defaultPolicy : database.policy(wanted);
  if (policy !== undefined) return policy;
  throw new LatticeError('STORE_NOT_FOUND', `retention policy not found: ${wanted ?? ''}`);
}

export interface ScanOptions {
  fields: readonly Field[];
  fromNs: bigint;
  toNs: bigint;
  isDescending: boolean;
  /** Return false to end the scan of this series. */
  onRow(row: ScanRow): boolean;
  /** A small number when the scan is expected to end soon. */
  rowsExpected?: number;
}

const PAGE_ROWS = 4_096;
/** All queries together may hold so many times what one may. */
const QUERIES_FACTOR = 2;
/** A row of more counts as several. */
const ROW_COLUMNS = 10;
/** A query works this long before other requests get their turn. */
const TURN_MS = 10;

/** Reads series page by page within the bounds of one statement, and gives way to other requests in between. */
export class Reader {
  readonly #context: QueryContext;
  readonly #rowSize: number;
  #rowsLeft: number;
  #turnEndMs: number;

  /** `columns`: of the widest rows that the statement has. */
  constructor(context: QueryContext, columns: number) {
    this.#context = context;
    this.#rowSize = Math.ceil(columns / ROW_COLUMNS);
    this.#rowsLeft = context.limits.queryPointsMax;
    this.#turnEndMs = context.monotonicMs() + TURN_MS;
  }

  async scan(measurement: Measurement, series: Series, options: ScanOptions): Promise<void> {
    const { fields, isDescending, onRow } = options;
    let { fromNs, toNs } = options;
    const rowsMax = Math.min(PAGE_ROWS, options.rowsExpected ?? PAGE_ROWS);
    while (fromNs <= toNs) {
      if (measurement.fetch !== undefined) {
        await measurement.fetch([series], fields, { fromNs, toNs, descending: isDescending, rowsMax });
      }
      const rows = measurement.page(series, fields, { fromNs, toNs, descending: isDescending, rowsMax });
      this.#count(rows.length);
      for (const row of rows) if (!onRow(row)) return;
      if (rows.length < rowsMax) break;
      const last = (rows.at(-1) as ScanRow)[0];
      if (isDescending) toNs = last - 1n;
      else fromNs = last + 1n;
      await this.#giveWay();
    }
    await this.#giveWay();
  }

  /** Tells of rows that were read otherwise, of a level of rollups perhaps. Throws QUERY_LIMIT beyond the bound, as scan does. */
  async passed(rows: number, level?: RollupLevel): Promise<void> {
    this.#count(rows, level);
    await this.#giveWay();
  }

  #count(rows: number, source: keyof RunningQuery['rowsRead'] = 'readings'): void {
    this.#context.query.rowsRead[source] += rows;
    this.#rowsLeft -= rows;
    if (this.#rowsLeft >= 0) return;
    const { queryPointsMax } = this.#context.limits;
    const read = queryPointsMax - this.#rowsLeft;
    throw new LatticeError('QUERY_LIMIT', `max-select-point limit exceeed: (${read}/${queryPointsMax})`);
  }

  /** Counts rows that stay in memory until the statement is answered. Throws QUERY_LIMIT beyond the bound. */
  hold(rows: number): void {
    const { running, query, limits } = this.#context;
    running.hold(query, rows * this.#rowSize);
    this.assertRoom(0);
    const { queryRowsMax } = limits;
    if (running.heldRows > QUERIES_FACTOR * queryRowsMax) {
      throw new LatticeError('QUERY_LIMIT', `too many rows are asked for at once: ${running.heldRows}; try again`);
    }
  }

  /** Throws QUERY_LIMIT when what a function holds for now, beside the rows that are counted, is beyond the bound. */
  assertRoom(rows: number): void {
    const { query, limits } = this.#context;
    if (query.heldRows + rows * this.#rowSize <= limits.queryRowsMax) return;
    const what = `limits.queryRowsMax = ${limits.queryRowsMax} rows`;
    throw new LatticeError('QUERY_LIMIT', `the query holds more than ${what}`);
  }

  async #giveWay(): Promise<void> {
    const { limits, query, monotonicMs } = this.#context;
    if (monotonicMs() < this.#turnEndMs) return;
    await this.#context.pause();
    if (query.isKilled) throw new LatticeError('QUERY_LIMIT', 'query interrupted');
    if (monotonicMs() - query.startMs > limits.queryMsMax) {
      throw new LatticeError('QUERY_LIMIT', 'query-timeout limit exceeded');
    }
    this.#turnEndMs = monotonicMs() + TURN_MS;
  }
}
