import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import {
  type PostgresUrl,
  parsePostgresUrl,
  type StoreConfig,
  type StoreDeps,
  withoutLogin,
} from '../../../core/clients/store-client/index.ts';
import type { Point } from '../../../core/protocol/index.ts';
import type { HistoryEditor, QuerySeries, Rewrites, TimeSeriesStore, WriteResult } from '../types.ts';
import type { Connections, Session } from './connections.ts';
import { editorOf } from './editor.ts';
import { insertOf, type Row, rowsOf } from './rows.ts';

/** Keeps a statement well within the timeout on a small server. */
const ROWS_MAX = 5_000;

/** A write-only copy of the readings in one PostgreSQL table. See docs/postgresql.md. */
export class PostgresStore implements TimeSeriesStore {
  readonly name: string;
  readonly #open: () => Promise<Connections>;
  readonly #closed = new AbortController();
  #connections: Promise<Connections> | undefined;

  constructor({ url, username, password, database, timeoutMs }: StoreConfig, { clock }: StoreDeps) {
    const parts = parsePostgresUrl(url) as PostgresUrl;
    this.name = `postgres ${withoutLogin(url)}${parts.database === undefined ? `/${database}` : ''}`;
    const whole = { database, ...parts, ...(username && { user: username }), ...(password && { password }) };
    this.#open = async () => new (await import('./connections.ts')).Connections(whole, { clock, timeoutMs });
  }

  /** A point counts as rejected if one of its values is; the others are stored. */
  async write(points: readonly Point[], signal?: AbortSignal): Promise<WriteResult> {
    const reasons = new Map<number, string>();
    const refuse = ({ index, metric }: Row, reason: string): void =>
      void reasons.set(index, `The value of ${JSON.stringify(metric.slice(0, 64))} was left out: ${reason}`);
    const insert = async (rows: readonly Row[]): Promise<void> => {
      try {
        await this.#insert(rows, signal);
      } catch (error) {
        if (codeOf(error) !== 'STORE_REJECTED') throw error;
        if (rows.length === 1) return refuse(rows[0] as Row, messageOf(error));
        await insert(rows.slice(0, rows.length >> 1));
        await insert(rows.slice(rows.length >> 1));
      }
    };
    const rows = points.flatMap((point, index) => rowsOf(point, index, refuse));
    // A write that succeeds marks the output as up, so even one without readings must reach the server.
    if (rows.length === 0 && points.length > 0) await this.ping(signal);
    for (let at = 0; at < rows.length; at += ROWS_MAX) await insert(rows.slice(at, at + ROWS_MAX));
    return { rejected: [...reasons].map(([index, reason]) => ({ index, reason })).sort((a, b) => a.index - b.index) };
  }

  query(): Promise<QuerySeries[]> {
    return Promise.reject(new LatticeError('QUERY_UNSUPPORTED', `${this.name} is a write-only output.`));
  }

  /** Inserts no rows, which still checks the columns and the privileges. */
  ping(signal?: AbortSignal): Promise<void> {
    return this.#insert([], signal);
  }

  /** Connecting checks the unique key, which rules out duplicates. */
  probe(signal?: AbortSignal): Promise<Rewrites> {
    return this.ping(signal).then(() => 'overwrites');
  }

  ensureDatabase(): Promise<void> {
    return this.ping();
  }

  async editor(signal?: AbortSignal): Promise<HistoryEditor | undefined> {
    if (!(await this.#use(async ({ mayEdit }) => mayEdit, signal))) return undefined;
    return editorOf((text, values) => this.#use(async ({ client }) => (await client.query(text, values)).rows, signal));
  }

  async close(): Promise<void> {
    this.#closed.abort();
    (await this.#connections)?.disconnect();
  }

  #insert(rows: readonly Row[], signal: AbortSignal | undefined): Promise<void> {
    return this.#use(async ({ client, mayEdit }) => void (await client.query(insertOf(rows, mayEdit))), signal);
  }

  async #use<T>(work: (session: Session) => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    this.#connections ??= this.#open();
    return (await this.#connections).use(work, [this.#closed.signal, ...(signal ? [signal] : [])]);
  }
}
