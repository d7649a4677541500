import { Readable } from 'node:stream';
import { basicAuthHeader } from '../core/auth/index.ts';
import { certificateError, type DeviceTls, tlsOptions } from '../core/device/tls/index.ts';
import { httpStream } from '../core/net/http/request.ts';

const CONNECT_TIMEOUT_MS = 10_000;
/** A store may work this long between two parts of a response. */
const IDLE_TIMEOUT_MS = 120_000;

interface Post {
  username: string;
  password: string;
  tls: DeviceTls;
  body: object;
  signal: AbortSignal;
}

/** Posts JSON, and rejects as `fetch` does, or with CERTIFICATE_INVALID. `fetch` itself has no option for a CA. */
export async function post(url: string, { username, password, tls, body, signal }: Post): Promise<Response> {
  const response = await httpStream(url, {
    ...(url.startsWith('https:') && (tlsOptions(tls) as object)),
    method: 'POST',
    body: JSON.stringify(body),
    signal,
    agent: false,
    timeout: CONNECT_TIMEOUT_MS,
    headers: { authorization: basicAuthHeader(username, password), 'content-type': 'application/json' },
    prepare: (sent) => sent.setTimeout(IDLE_TIMEOUT_MS, () => sent.destroy(new Error('timed out'))),
  }).catch((cause: Error) => {
    throw certificateError(cause, url, Date.now()) ?? new Error(cause.message, { cause });
  });
  const stream = Readable.toWeb(response) as ReadableStream;
  const init = { status: response.statusCode as number, headers: response.headers as Record<string, string> };
  return Object.defineProperty(new Response(stream, init), 'url', { value: url });
}
