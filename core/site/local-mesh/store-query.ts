import { LatticeError } from '../../base/errors/index.ts';
import { queryOnce, type Series } from '../../clients/store-client/index.ts';
import type { Endpoints } from './endpoints.ts';

const REQUEST_TIMEOUT_MS = 10_000;

/**
 * Runs one InfluxQL statement over HTTP, with times in epoch ms. The timeout is capped at 10 s. Throws STORE_UNREACHABLE,
 * STORE_AUTH, QUERY_SYNTAX.
 */
export async function queryStore(
  endpoints: Pick<Endpoints, 'username' | 'password' | 'stores'> & { store: Pick<Endpoints['store'], 'url' | 'db'> },
  statement: string,
  timeoutMs = REQUEST_TIMEOUT_MS,
): Promise<Series[]> {
  const { store, stores = [], username, password } = endpoints;
  const options = { username, password, timeoutMs: Math.ceil(Math.min(timeoutMs, REQUEST_TIMEOUT_MS)) };
  const ask = async (url: string) => {
    const { status, result } = await queryOnce({ url, ...options }, store.db, statement);
    if (result === undefined)
      throw new LatticeError('STORE_UNREACHABLE', `${url} sent an invalid response (HTTP ${status}).`);
    return { status, ...result };
  };
  let answer = ask(store.url);
  // Any store can serve the query, so fall back to the others.
  for (const { url } of stores) if (url !== store.url) answer = answer.catch(() => ask(url));
  const { status, error, series } = await answer;
  if (status === 401) throw new LatticeError('STORE_AUTH', `${store.url} rejected the operator's credentials.`);
  if (status === 429) throw new LatticeError('AUTH_THROTTLED', `${store.url} is throttling logins.`);
  if (error !== undefined) throw new LatticeError('QUERY_SYNTAX', `${statement}: ${error}.`);
  return series;
}
