import { readFile } from 'node:fs/promises';
import type { ConnectionOptions } from 'node:tls';
import pg from 'pg';
import { LatticeError } from '../../../core/base/errors/index.ts';
import {
  type PostgresUrl,
  type StoreConfig,
  type StoreDeps,
  withDeadline,
} from '../../../core/clients/store-client/index.ts';
import { prepareTable, TABLE } from './table.ts';

export interface Session {
  client: pg.Client;
  /** Whether the role may select, update and delete rows. */
  mayEdit: boolean;
}

/** Commits wait for the disk, whatever the server's default is. The server ends a statement that this side has stopped waiting for. */
const SETTINGS = `SELECT set_config('statement_timeout', $1, false),
  set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), false)`;
const NO_TLS = 'The server does not support SSL connections';

/** A pool with one connection for each concurrent caller. */
export class Connections {
  readonly #url: PostgresUrl;
  readonly #limits: StoreDeps & Pick<StoreConfig, 'timeoutMs'>;
  readonly #idle = new Set<Session>();

  constructor(url: PostgresUrl, limits: StoreDeps & Pick<StoreConfig, 'timeoutMs'>) {
    this.#url = url;
    this.#limits = limits;
  }

  /** Rejects with STORE_REJECTED if the statement's data is at fault, or else with STORE_UNREACHABLE, STORE_AUTH, STORE_MISCONFIGURED. */
  async use<T>(work: (session: Session) => Promise<T>, signals: readonly AbortSignal[]): Promise<T> {
    let [session] = this.#idle;
    const failed = new AbortController();
    if (session !== undefined) this.#idle.delete(session);
    const operation = (async () => {
      session ??= await this.#connect(failed.signal);
      return work(session);
    })();
    try {
      const result = await withDeadline(operation, { ...this.#limits, signals, cancel: () => {} });
      this.#idle.add(session as Session);
      return result;
    } catch (cause) {
      const isData = session !== undefined && isAboutData(cause);
      if (session !== undefined) this.#idle.add(session);
      if (isData) throw new LatticeError('STORE_REJECTED', (cause as Error).message, { cause });
      // The other connections may be as dead, or know an outdated table or outdated privileges.
      failed.abort();
      this.disconnect();
      throw explained(cause as Error);
    }
  }

  disconnect(): void {
    for (const { client } of this.#idle) client.connection.stream.destroy();
    this.#idle.clear();
  }

  async #connect(failed: AbortSignal, url = this.#url): Promise<Session> {
    const { host = '', port = 5432, user, password, database, sslmode = 'prefer' } = url;
    const ssl = sslmode !== 'disable' && !host.startsWith('/') && (await tlsOptions(url));
    failed.throwIfAborted();
    const client = new pg.Client({
      host,
      port: Number(port),
      user,
      password,
      database,
      ssl,
      application_name: 'lattice',
    });
    const session = { client, mayEdit: false };
    client.on('error', () => this.#idle.delete(session));
    failed.addEventListener('abort', () => client.connection.stream.destroy());
    try {
      await client.connect();
    } catch (error) {
      const isOptional = sslmode === 'prefer' || sslmode === 'allow';
      if (!ssl || !isOptional || (error as Error).message !== NO_TLS) throw error;
      return this.#connect(failed, { ...url, sslmode: 'disable' });
    }
    await client.query(SETTINGS, [String(this.#limits.timeoutMs)]);
    session.mayEdit = await prepareTable(client);
    return session;
  }
}

/** As in libpq, `sslrootcert` makes any mode verify the certificate's issuer, and only `verify-full` checks its name. */
async function tlsOptions({
  sslmode = 'prefer',
  sslrootcert,
  sslcert,
  sslkey,
}: PostgresUrl): Promise<ConnectionOptions> {
  const files = [sslrootcert === 'system' ? undefined : sslrootcert, sslcert, sslkey];
  const [ca, cert, key] = await Promise.all(files.map((file) => file && readFile(file)));
  // Anyone can get a certificate from a public CA, so without a private one the name is always checked.
  const checksName = sslmode === 'verify-full' || ca === undefined;
  const rejectUnauthorized = sslrootcert !== undefined || sslmode.startsWith('verify');
  return { ca, cert, key, rejectUnauthorized, ...(!checksName && { checkServerIdentity: () => undefined }) };
}

/** Invalid data, a row beyond a size limit, or a CHECK constraint. https://www.postgresql.org/docs/current/errcodes-appendix.html */
function isAboutData(error: unknown): boolean {
  if (!(error instanceof pg.DatabaseError)) return false;
  // A missing partition is 23514 too, but names no constraint.
  return /^(22|54000)/.test(error.code ?? '') || (error.code === '23514' && error.constraint !== undefined);
}

function explained(cause: Error & { code?: string }): LatticeError {
  if (cause instanceof LatticeError) return cause;
  const state = cause instanceof pg.DatabaseError ? (cause.code ?? '') : '';
  // A failure to reach any of a name's addresses has no message.
  const detail = `${state ? 'PostgreSQL: ' : ''}${(cause.message || cause.code)?.replace(/\.$/, '')}.`;
  const needs = `The role needs INSERT on ${TABLE}, or CREATE on the schema to create that table.`;
  if (state === '42501') return new LatticeError('STORE_AUTH', `${detail} ${needs}`);
  if (state.startsWith('28')) return new LatticeError('STORE_AUTH', detail);
  if (/password must be a/.test(detail)) return new LatticeError('STORE_AUTH', 'PostgreSQL asks for a password.');
  const isSetUp = /^(0A|2|3|42)/.test(state) || /SSL|certificate/.test(detail);
  return new LatticeError(isSetUp ? 'STORE_MISCONFIGURED' : 'STORE_UNREACHABLE', detail);
}
