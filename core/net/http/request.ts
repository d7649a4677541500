import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http';
import type { RequestOptions } from 'node:https';

/*
 * Requests on node:http, for the callers that `fetch` does not suit. It takes no CA or agent, and it keeps using an HTTP/2 session whose
 * connection has silently died, so that a retry hangs too. Here a request that fails or is aborted takes its connection with it, and
 * redirects are never followed.
 */

/** With `protocol: 'https:'`, a plain http:// URL is refused. */
export interface HttpOptions extends RequestOptions {
  body?: string | Uint8Array | undefined;
  /** Called before the request is sent. */
  prepare?: (request: ClientRequest) => void;
}

export interface HttpResponse {
  status: number;
  headers: IncomingHttpHeaders;
  body: Buffer;
}

/** Loaded on first use, so that a device does not pay for it in memory. */
export function transportOf(url: string | URL): typeof import('node:http') | typeof import('node:https') {
  return /^https:/i.test(String(url)) ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http');
}

/** Resolves for any status, once the headers have arrived. The caller must read or destroy the response. */
export function httpStream(url: string | URL, { body, prepare, ...options }: HttpOptions): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    let response: IncomingMessage | undefined;
    const request = transportOf(url).request(url, options, (incoming) => {
      response = incoming;
      // Status 101 arrives here if it names no protocol, and a caller would take it for a success.
      if (incoming.statusCode === 101) request.destroy(new Error('connection closed'));
      else resolve(incoming);
    });
    request.on('error', (error) => {
      // Otherwise a body without a length would seem to end here.
      if (response?.complete === false) response.destroy(error);
      reject(error);
    });
    // A server that switches protocols causes neither a response nor an error.
    request.on('upgrade', (_response, socket) => {
      socket.destroy();
      reject(new Error('connection closed'));
    });
    if (body !== undefined) request.setHeader('Content-Length', Buffer.byteLength(body));
    prepare?.(request);
    request.end(body);
  });
}

/** Resolves for any status, with the whole response. Rejects if its body exceeds `bytesMax`. */
export async function httpRequest(url: string | URL, options: HttpOptions, bytesMax: number): Promise<HttpResponse> {
  const response = await httpStream(url, options);
  return { status: response.statusCode ?? 0, headers: response.headers, body: await readBody(response, bytesMax) };
}

export class ResponseTooLarge extends Error {}

export async function readBody(stream: AsyncIterable<Buffer>, bytesMax: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new ResponseTooLarge('the response is too large');
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
