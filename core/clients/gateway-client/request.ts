import { basicAuthHeader } from '../../auth/basic-auth.ts';

export interface GatewayRequest {
  /** Sent as HTTP Basic authentication. */
  account?: { username: string; password: string };
  /** By default GET without a body, PUT for bytes and POST for JSON. */
  method?: string;
  /** Bytes are sent as they are, by default as application/octet-stream; anything else as JSON. */
  body?: unknown;
  headers?: Record<string, string>;
  /** Covers the response's headers and body together; no limit when omitted. */
  timeoutMs?: number;
  signal?: AbortSignal | undefined;
  redirect?: 'error';
  fetch?: Fetch | undefined;
}

/** Takes the place of `fetch`, which has no option for a CA. */
export type Fetch = (url: string | URL, init: RequestInit) => Promise<Response>;

/** Sends one request to a gateway's HTTP API, and rejects as `fetch` does. Only the caller knows whether a retry is safe. */
export function gatewayRequest(url: string | URL, request: GatewayRequest): Promise<Response> {
  const { account, body, timeoutMs = Number.POSITIVE_INFINITY, signal, fetch = globalThis.fetch } = request;
  const headers = new Headers(request.headers);
  if (account !== undefined) headers.set('authorization', basicAuthHeader(account.username, account.password));
  const timeout = timeoutMs === Number.POSITIVE_INFINITY ? undefined : AbortSignal.timeout(Math.ceil(timeoutMs));
  const init: RequestInit = {
    headers,
    redirect: request.redirect ?? 'follow',
    signal: signal && timeout ? AbortSignal.any([signal, timeout]) : (signal ?? timeout ?? null),
  };
  if (body === undefined) return fetch(url, { ...init, method: request.method ?? 'GET' });
  const isBytes = body instanceof Uint8Array;
  if (!headers.has('content-type'))
    headers.set('content-type', isBytes ? 'application/octet-stream' : 'application/json');
  const method = request.method ?? (isBytes ? 'PUT' : 'POST');
  return fetch(url, { ...init, method, body: isBytes ? (body as Uint8Array<ArrayBuffer>) : JSON.stringify(body) });
}
