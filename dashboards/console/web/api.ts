import type { Scope } from '../../../core/auth/index.ts';
import type { Call, Operation, Output } from '../../../core/clients/gateway-client/index.ts';
import { urlOf } from '../../../core/clients/gateway-client/url.ts';
import { LINK_HEADER, WALL_PATH } from '../model/boards.ts';
import type { ApiFault } from '../model/types.ts';
import { pagePath, withBase } from './base.ts';

/** Nobody reloads a wall tablet, so a request that hangs must end by itself. */
const WALL_TIMEOUT_MS = 30_000;

export interface Session {
  username: string;
  role: string;
  scope?: Scope;
  csrfToken: string;
  /** Only in the demo. */
  hasFaults?: true;
}

/** A coded error from the console or a gateway. `status` is 0 when there was no response. */
export class ApiError extends Error {
  readonly code: string;
  readonly remedy: string;
  readonly facts: ApiFault['facts'];
  readonly status: number;

  constructor({ code, message, remedy, facts }: ApiFault, status = 0) {
    super(message);
    this.code = code;
    this.remedy = remedy;
    this.facts = facts;
    this.status = status;
  }
}

interface RequestOptions {
  /** Default: POST with a body, otherwise GET. */
  method?: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  body?: unknown;
  signal?: AbortSignal | undefined;
}

/**
 * Set from the start of a password change or logout until the page reloads. Requests with the previous session cookie may get a 401
 * meanwhile, which must not trigger the usual automatic reload.
 */
export const renewal = { isPending: false };

/** Posts a request that replaces the session. The new session has a new CSRF token, so the caller must then reload the page. */
export function renewSession<Result>(path: string, body: object): Promise<Result> {
  renewal.isPending = true;
  return api<Result>(path, { body }).catch((error: unknown) => {
    renewal.isPending = false;
    throw error;
  });
}

/** Counts the API requests in flight, so that a low-priority request can wait until the page's own have finished. */
export const requests = { inFlight: 0 };

let session: Promise<Session> | undefined;

export function fetchSession(): Promise<Session> {
  session ??= api<Session>('/api/session').catch((error: unknown) => {
    session = undefined;
    throw error;
  });
  return session;
}

/** Calls the console's API and parses the JSON response. Rejects with ApiError. */
export async function api<Result = unknown>(path: string, options: RequestOptions = {}): Promise<Result> {
  requests.inFlight++;
  const text = await (await request(path, options).finally(() => requests.inFlight--)).text();
  return (text === '' ? undefined : JSON.parse(text)) as Result;
}

/** An operation that the console forwards to a gateway. In the browser it has only its method and path: see `bundleScript`. */
export type ConsoleOperation = Operation & { console: true };
/** `gateway` is the id of the only gateway to ask. */
export type ConsoleCall<Op extends Operation> = Omit<Call<Op>, 'at' | 'timeoutMs'> & { gateway?: string };
export type ResponseOf<Op> = Output<Op, 'response'>;
export type DeviceParams = { site: string; device: string };

export function gatewayUrl<Op extends ConsoleOperation>(op: Op, call: ConsoleCall<Op> = {}): string {
  return `/api/gateway${urlOf(op, { ...call, query: { ...(call.query as object), gateway: call.gateway } })}`;
}

/** Calls an operation as the logged-in user. */
export function gateway<Op extends ConsoleOperation>(op: Op, call: ConsoleCall<Op> = {}): Promise<ResponseOf<Op>> {
  return api(gatewayUrl(op, call), { ...call, method: op.method });
}

/** Like `api`, for responses that are not JSON. */
export async function request(path: string, { method, body, signal }: RequestOptions = {}): Promise<Response> {
  method ??= body === undefined ? 'GET' : 'POST';
  const isWall = pagePath() === WALL_PATH;
  const headers = new Headers(isWall ? { [LINK_HEADER]: location.hash.slice(1) } : {});
  if (isWall) signal = AbortSignal.timeout(WALL_TIMEOUT_MS);
  if (method !== 'GET') headers.set('x-csrf-token', (await fetchSession()).csrfToken);
  if (body !== undefined) headers.set('content-type', 'application/json');
  const init = { method, headers, body: body === undefined ? null : JSON.stringify(body), signal: signal ?? null };
  const response = await fetch(withBase(path), init).catch(() => {
    const remedy = 'Check the network, and that Lattice is running.';
    throw new ApiError({ code: 'UNREACHABLE', message: 'The console is not responding.', remedy });
  });
  if (response.ok) return response;
  const fault: Partial<ApiFault> = await response.json().catch(() => ({}));
  // The session has ended. The server now shows the login form at this URL, and returns here afterwards.
  if (response.status === 401 && !isWall && !renewal.isPending) location.reload();
  const { code = 'INTERNAL', message = `The request failed with HTTP ${response.status}.`, remedy = '' } = fault;
  throw new ApiError({ code, message, remedy, facts: fault.facts }, response.status);
}

/** `?a=1&b=2`, without the undefined and empty values. */
export function queryString(values: Record<string, string | number | boolean | undefined>): string {
  const entries = Object.entries(values).filter(([, value]) => value !== undefined && value !== '');
  return entries.length === 0 ? '' : `?${new URLSearchParams(entries.map(([key, value]) => [key, String(value)]))}`;
}
