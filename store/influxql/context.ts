import type { Account } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Database, Engine, Measurement, RetentionPolicy } from '../engine/index.ts';
import type { StatementResult } from './result.ts';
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
  pause(): Promise<void>;
  monotonicMs(): number;
  running: RunningQueries;
  query: RunningQuery;
  accounts: readonly Pick<Account, 'username' | 'role'>[];
  /** Set for a user who may see only some devices. Returns the measurement with only the permitted series, or [] if it is hidden. */
  narrow?: ((measurement: Measurement) => Measurement[]) | undefined;
  /** Set for a user who may see only some devices. Returns whether a view (a computed measurement) may show this device or metric. */
  sees?: ((site: string, device: string, metric?: string) => boolean) | undefined;
  /**
   * Whether the client may be the repair job, which copies between stores each measurement that a plain SHOW MEASUREMENTS lists. If so,
   * that list omits the views.
   */
  mayCopy?: boolean;
  /** Whether Grafana asks for a panel, rather than for an alert rule. */
  isGrafanaPanel?: boolean | undefined;
  /** The statement's views, by database. */
  views?: ReadonlyMap<string, Measurement[]>;
  /** Receives rows as they are produced. Without it, a SELECT returns all its rows at once. */
  output?: StatementOutput;
}

/** Receives a long result's rows while the statement is still running. */
interface StatementOutput {
  /** Called on each attempt. Throws on a retry after rows have been sent. */
  begin(): void;
  /** Resolves when the client is ready for more. */
  send(part: StatementResult): Promise<void>;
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

const TURN_MS = 10;

/** Yields if the query's time slice is over. Throws QUERY_LIMIT on timeout, or the error that stopped the query. */
export async function yieldTurn(
  context: Pick<QueryContext, 'limits' | 'query' | 'monotonicMs' | 'pause'>,
): Promise<void> {
  const { limits, query, monotonicMs } = context;
  if (monotonicMs() < query.turnEndMs) return;
  await context.pause();
  if (query.stopped !== undefined) throw query.stopped;
  if (monotonicMs() - query.startMs > limits.queryMsMax) throw timedOut();
  query.turnEndMs = monotonicMs() + TURN_MS;
}

export const timedOut = (): LatticeError => new LatticeError('QUERY_LIMIT', 'query-timeout limit exceeded');
