import type { Agent } from 'node:http';
import { Readable } from 'node:stream';
import type { Account, Fetch } from '../core/clients/gateway-client/index.ts';
import { certificateError, type DeviceTls, readDeviceTls, tlsOptions } from '../core/device/tls/index.ts';
import { urlForLogin } from '../core/net/http/plaintext.ts';
import { httpStream, transportOf } from '../core/net/http/request.ts';
import { tlsUrl } from '../core/net/index.ts';
import { EXPORT } from '../core/operations/export.ts';
import { invalid } from './options.ts';
import type { ApiLogin } from './types.ts';

const CONNECT_TIMEOUT_MS = 5_000;
/** A store may work this long between two parts of an export. Other requests have time limits of their own. */
const EXPORT_IDLE_MS = 120_000;
/** Well below the gateway's own limit, so that no request is sent on a connection that the gateway is closing. */
const KEEP_ALIVE_MS = 4_000;

/** Throws CONFIG_INVALID or CONFIG_UNREADABLE. */
export function accountOf(login: ApiLogin): Account {
  const { apiUrl, apiUrls = [], username, password, ca, caFile } = login;
  const given = [...(apiUrl === undefined ? [] : [apiUrl]), ...apiUrls];
  if (given.length === 0)
    throw invalid('apiUrl: is required, such as http://192.168.1.10:8181; `lattice user add --all-urls` prints it.');
  if (!username || !password) throw invalid("A user's username and password are required.");
  const tls = readDeviceTls({ caFile }, { ca });
  // As with the brokers, a client that has the CA never sends its password in the clear.
  const urls = given.map((url) => (tls.ca === undefined ? urlForLogin(url, login) : tlsUrl(url)).replace(/\/$/, ''));
  return { username, password, gateways: [...new Set(urls)].map((http) => ({ http })), fetch: fetchWith(tls) };
}

/** A `fetch` that trusts only the CA of `tls`, and leaves the process's trust store alone. It also rejects with CERTIFICATE_INVALID. */
function fetchWith(tls: DeviceTls): Fetch {
  const agents = new Map<string, Agent>();
  return async (target, { method, headers, body, signal }) => {
    const url = new URL(target);
    const agent = agents.getOrInsertComputed(
      url.protocol,
      () => new (transportOf(url).Agent)({ keepAlive: true, timeout: KEEP_ALIVE_MS }),
    );
    const response = await httpStream(url, {
      ...(url.protocol === 'https:' && (tlsOptions(tls) as object)),
      method,
      headers: Object.fromEntries(new Headers(headers)),
      body: body as string | Uint8Array | undefined,
      signal: signal ?? undefined,
      agent,
      timeout: CONNECT_TIMEOUT_MS,
      prepare: (sent) =>
        sent.setTimeout(url.pathname.endsWith(EXPORT.readings.path) ? EXPORT_IDLE_MS : 0, () => {
          const code = sent.socket?.connecting ? 'UND_ERR_CONNECT_TIMEOUT' : 'ETIMEDOUT';
          sent.destroy(Object.assign(new Error('timed out'), { code }));
        }),
    }).catch((cause: Error) => {
      throw certificateError(cause, url.origin, Date.now()) ?? new Error(cause.message, { cause });
    });
    const init = { status: response.statusCode as number, headers: response.headers as Record<string, string> };
    const hasBody = ![204, 205, 304].includes(init.status);
    if (!hasBody) response.resume();
    const stream = hasBody ? (Readable.toWeb(response) as ReadableStream) : null;
    return Object.defineProperty(new Response(stream, init), 'url', { value: url.href });
  };
}
