import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { basicAuthHeader } from '../core/auth/index.ts';
import { certificateError, type DeviceTls, tlsOptions } from '../core/device/tls/index.ts';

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
export function post(url: string, { username, password, tls, body, signal }: Post): Promise<Response> {
  const isTls = url.startsWith('https:');
  // Loaded on first use, so that a device does not pay for it in memory.
  const { request } = isTls ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http');
  const headers = { authorization: basicAuthHeader(username, password), 'content-type': 'application/json' };
  const options = { method: 'POST', headers, signal, agent: false, timeout: CONNECT_TIMEOUT_MS };
  return new Promise<IncomingMessage>((resolve, reject) => {
    const sent = request(url, { ...(isTls && (tlsOptions(tls) as object)), ...options }, resolve);
    sent.setTimeout(IDLE_TIMEOUT_MS, () => sent.destroy(new Error('timed out')));
    sent.on('error', (cause) =>
      reject(certificateError(cause, url, Date.now()) ?? new Error(cause.message, { cause })),
    );
    sent.end(JSON.stringify(body));
  }).then((response) => {
    const stream = Readable.toWeb(response) as ReadableStream;
    return Object.defineProperty(
      new Response(stream, {
        status: response.statusCode as number,
        headers: response.headers as Record<string, string>,
      }),
      'url',
      {
        value: url,
      },
    );
  });
}
