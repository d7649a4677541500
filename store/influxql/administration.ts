import { LatticeError } from '../../core/base/errors/index.ts';
import type { QueryContext } from './context.ts';
import type { StatementResult } from './result.ts';

const UNITS = [
  ['s', 1_000],
  ['ms', 1],
  ['µs', 0.001],
] as const;

export function showQueries({ running, monotonicMs }: QueryContext): StatementResult {
  const rows = running.list().map(({ id, text, database, startMs, stopped }) => {
    return [id, text, database, formatElapsed(monotonicMs() - startMs), stopped === undefined ? 'running' : 'killed'];
  });
  return { series: [{ columns: ['qid', 'query', 'database', 'duration', 'status'], values: rows, isTimed: false }] };
}

/** Rounds down to the largest whole unit. */
function formatElapsed(elapsedMs: number): string {
  for (const [unit, unitMs] of UNITS) if (elapsedMs >= unitMs) return `${Math.floor(elapsedMs / unitMs)}${unit}`;
  return '0s';
}

/** Lists only user accounts: machine accounts have derived passwords and are not configured. */
export function showUsers({ accounts }: QueryContext): StatementResult {
  const rows = accounts.map(({ username, role }) => [username, role === 'operator']);
  return { series: [{ columns: ['user', 'admin'], values: rows, isTimed: false }] };
}

/** A reader may read every database. An operator may do everything, which influxd shows as no grants at all. */
export function showGrants(username: string, { accounts, engine }: QueryContext): StatementResult {
  const account = accounts.find((one) => one.username === username);
  if (account === undefined) throw new LatticeError('QUERY_SYNTAX', 'user not found');
  const databases = account.role === 'reader' || account.role === 'staff' ? engine.databases() : [];
  const rows = databases.map(({ name }) => [name, 'READ']);
  return { series: [{ columns: ['database', 'privilege'], values: rows, isTimed: false }] };
}
