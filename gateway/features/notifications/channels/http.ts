import { basicAuthHeader } from '../../../../core/auth/index.ts';
import { errnoOf, messageOf } from '../../../../core/base/errors/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { retryAfterMsOf } from '../../../../core/clients/store-client/index.ts';
import { httpStream } from '../../../../core/net/http/request.ts';
import { connectionFault, DeliveryError, loginOf, NoResponse, TIMEOUT_MS } from './message.ts';

export interface HttpCall {
  /** Default: POST. */
  method?: string;
  headers?: Record<string, string> | undefined;
  /** An object is sent as JSON. */
  body?: string | object | undefined;
  timeoutMs?: number | undefined;
  /** What to check after each HTTP status. */
  hints?: Record<number, string> | undefined;
  /** Finds a failure's status in the body of a successful response. */
  statusIn?: ((body: string) => number | undefined) | undefined;
}

/** The 4xx statuses that are retried. Other 4xx statuses and redirects are permanent failures. */
const RETRIED_STATUSES = [408, 425, 429];

/** Calls a user's URL, with its login as Basic authentication. Rejects with a DeliveryError. */
export async function callUrl(target: string | URL, call: HttpCall, signal: AbortSignal): Promise<void> {
  const { method = 'POST', timeoutMs = TIMEOUT_MS, hints, statusIn } = call;
  const url = new URL(target);
  const login = loginOf(url);
  [url.username, url.password] = ['', ''];
  const isJson = typeof call.body === 'object';
  const body = typeof call.body === 'object' ? JSON.stringify(call.body) : call.body;
  const headers = {
    'user-agent': 'Lattice',
    accept: '*/*',
    // A connection is not kept, so that a retry cannot meet one that has died.
    connection: 'close',
    ...(body !== undefined && { 'content-type': isJson ? 'application/json' : 'text/plain; charset=utf-8' }),
    ...(login && { authorization: basicAuthHeader(login.user, login.pass) }),
    ...call.headers,
  };
  const timeout = AbortSignal.timeout(timeoutMs);
  let status: number;
  let retryAfterMs: number | undefined;
  try {
    const options = { method, headers, body: body && Buffer.from(body), signal: AbortSignal.any([signal, timeout]) };
    const response = await httpStream(url, options);
    retryAfterMs = retryAfterMsOf(response.headers, systemClock.wallMs());
    status = response.statusCode ?? 0;
    // Reads only the first chunk, since a response may have any size.
    if (statusIn && status < 300) {
      for await (const start of response) {
        status = statusIn(String(start)) ?? status;
        break;
      }
    }
    response.destroy();
  } catch (error) {
    if (timeout.aborted) throw new NoResponse(`no response within ${timeoutMs / 1_000} s`);
    // A handshake that fails during a write has the code EPROTO, and its reason only in the message.
    const isPlain = /wrong version number|packet length too long/.test(messageOf(error));
    const code = isPlain ? 'ERR_SSL_WRONG_VERSION_NUMBER' : (errnoOf(error) ?? 'no code');
    const fault = connectionFault(code, 'name its CA in NODE_EXTRA_CA_CERTS on each node') ?? 'connection failed';
    throw new NoResponse(`${fault} (${code})`, code);
  }
  if (status < 300) return;
  const hint = status < 400 ? 'redirects are not followed' : hints?.[status];
  const isFinal = status < 500 && !RETRIED_STATUSES.includes(status);
  throw new DeliveryError(`HTTP ${status}${hint === undefined ? '' : `; ${hint}`}`, isFinal, retryAfterMs, status);
}
