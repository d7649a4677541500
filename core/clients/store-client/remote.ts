import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { LatticeError, messageOf } from '../../base/errors/index.ts';
import { assertRoom } from '../../base/files/index.ts';
import { DAY_MS, systemClock, waitAtMost } from '../../base/time/index.ts';
import { streamRequest } from './http-client.ts';
import { quoteIdentifier } from './influxql-quoting.ts';
import { policyDurationMs } from './influxql-reader.ts';
import type { Series } from './query.ts';
import type { StoreConfig } from './target.ts';

const SPACE_WAIT_MS = 3_000;
const BAD_REQUEST = 400;
const UNAUTHORIZED = 401;

type Account = Pick<StoreConfig, 'username' | 'password' | 'token'>;

/** An HTTP client for one store. It has no timeout, since merging a year of readings takes long. */
export class StoreRemote {
  readonly database: string;
  readonly id: string;
  readonly url: string;
  /** The store did not respond to withStores' ping. */
  isOffline = false;
  /** The operator's credentials, or an external store's. */
  readonly account: Account;

  constructor(url: string, database: string, account: Account, id = 'store') {
    this.url = url;
    this.account = { username: account.username, password: account.password, token: account.token };
    this.id = id;
    this.database = database;
  }

  /** The response as JSON. Rejects with STORE_UNREACHABLE, STORE_AUTH, STORE_REFUSED. */
  async ask(method: 'GET' | 'POST', path: string, parameters: Record<string, string> = {}): Promise<unknown> {
    return JSON.parse(await text(await this.open(method, path, parameters)));
  }

  /** The first series of a query in the site's database. Rejects as `ask` does. */
  readonly select = async (q: string): Promise<Series | undefined> => {
    const response = await this.ask('GET', '/query', { q, db: this.database });
    const { series, error } = (response as { results: { series?: Series[]; error?: string }[] }).results[0] ?? {};
    if (error !== undefined) throw new LatticeError('STORE_REFUSED', `${this.url}: ${error}.`);
    return series?.[0];
  };

  async open(method: 'GET' | 'POST', path: string, parameters: Record<string, string> = {}): Promise<IncomingMessage> {
    const answer = await streamRequest({ url: this.url, ...this.account }, { method, path, parameters });
    if ((answer.statusCode as number) < BAD_REQUEST) return answer;
    throw this.#refusal(answer, await text(answer));
  }

  /** Resolves with the store's error message if it rejected lines. */
  async write(lines: string, parameters: Record<string, string>): Promise<string | undefined> {
    const request = { method: 'POST', path: '/write', parameters, body: lines } as const;
    const answer = await streamRequest({ url: this.url, ...this.account }, request);
    const body = await text(answer);
    if ((answer.statusCode as number) < BAD_REQUEST) return undefined;
    if (answer.statusCode === BAD_REQUEST) return errorIn(body);
    throw this.#refusal(answer, body);
  }

  #refusal({ statusCode }: IncomingMessage, body: string): LatticeError {
    if (statusCode === 429) return new LatticeError('AUTH_THROTTLED', `${this.url} is throttling logins.`);
    if (statusCode === UNAUTHORIZED)
      return new LatticeError('STORE_AUTH', `${this.url} rejected the operator's credentials.`);
    const reason = errorIn(body).replace(/\.$/, '');
    return new LatticeError('STORE_REFUSED', `${this.url} returned HTTP ${statusCode}: ${reason}.`, {
      facts: { values: { status: statusCode } },
    });
  }
}

function errorIn(body: string): string {
  try {
    return String((JSON.parse(body) as { error?: unknown }).error ?? body);
  } catch {
    return body.trimStart().startsWith('<') ? 'an HTML page, not a store response' : body.trim();
  }
}

/** A note on imported readings that are older than the embedded store's retention; undefined if retention is unlimited. */
export async function retentionNote(store: StoreRemote, database: string): Promise<string | undefined> {
  const q = `SHOW RETENTION POLICIES ON ${quoteIdentifier(database)}`;
  const { results } = (await store.ask('GET', '/query', { q })) as { results?: { series?: Series[] }[] };
  const { columns = [], values = [] } = results?.[0]?.series?.[0] ?? {};
  const duration = values.find((row) => row[columns.indexOf('default')] === true)?.[columns.indexOf('duration')];
  const days = policyDurationMs(String(duration ?? '0s')) / DAY_MS;
  if (!Number.isFinite(days) || !values.some(([name]) => name === '1m')) return undefined;
  return `Readings older than ${days} days are kept only as rollups. A rollup that already counts as many readings stays as it is.`;
}

/** Clients for each of a gateway's embedded stores. */
export function remotesOf(store: StoreConfig): StoreRemote[] {
  return (store.group?.members ?? [{ url: store.url, name: 'store' }]).map(
    ({ url, name }) => new StoreRemote(url, store.database, store, name),
  );
}

/** The free bytes of each embedded store that responds. With POST, each store first releases part of its reserved disk space. */
export async function askSpace(stores: readonly StoreRemote[], method: 'GET' | 'POST'): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  const ask = async (store: StoreRemote) =>
    found.set(store.id, ((await store.ask(method, '/store/space')) as { freeBytes: number }).freeBytes);
  await waitAtMost(
    systemClock,
    SPACE_WAIT_MS,
    Promise.allSettled(stores.filter(({ isOffline }) => !isOffline).map(ask)),
  );
  return found;
}

/** Rejects with DISK_FULL unless every store has room for the lines. */
export async function assertImportFits(
  stores: readonly StoreRemote[],
  lines: string,
  keepBytes: number,
): Promise<void> {
  try {
    for (const [id, freeBytes] of await askSpace(stores, 'GET')) assertRoom(id, freeBytes, lines.length, keepBytes);
  } catch (error) {
    const detail = `${messageOf(error)} The import stopped. Any rows before this point are stored, and importing them again is safe.`;
    throw new LatticeError('DISK_FULL', detail, { remedy: 'Free disk space, then repeat the import.' });
  }
}
