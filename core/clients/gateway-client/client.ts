import { LatticeError } from '../../base/errors/index.ts';
import { tryGateways } from './failover.ts';
import type { Input, Operation, Output, PathParams } from './operation.ts';
import type { Fetch } from './request.ts';
import { readResponse } from './responses.ts';
import { siteRequest } from './site-request.ts';
import { urlOf } from './url.ts';
import { gatewayWarnings, WARNING_HEADER } from './warnings.ts';

/** The default request timeout; longer than a multi-site transaction may take. */
const TIMEOUT_MS = 30_000;

export interface Account {
  username: string;
  password: string;
  gateways: readonly Gateway[];
  fetch?: Fetch | undefined;
}
type Gateway = { id?: string; http: string };

export interface Call<Op extends Operation> {
  params?: PathParams<Op, string | number>;
  query?: Input<Op, 'query'>;
  body?: Input<Op, 'body'>;
  /** The only gateway to ask. */
  at?: Gateway;
  headers?: Record<string, string>;
  timeoutMs?: number;
  signal?: AbortSignal;
}

/** Calls an operation at the first gateway that responds, and checks the response. Rejects as tryGateways does. */
export async function callGateways<Op extends Operation>(account: Account, op: Op, call: Call<Op> = {}) {
  const found = await findAtGateways(account, op, call);
  if (found !== undefined) return found as Output<Op, 'response'>;
  throw new LatticeError('UNREACHABLE', `${op.name} is not available at this gateway.`);
}

/** Like callGateways, but resolves with undefined if the gateway responds with NOT_FOUND. */
export async function findAtGateways<Op extends Operation>(account: Account, op: Op, call: Call<Op> = {}) {
  const attempt = async (gateway: Gateway) => {
    const body = await readResponse(await send(account, gateway, op, call));
    if (body === undefined || op.response === undefined) return { data: body };
    const parsed = op.response.safeParse(body);
    if (parsed.success) return { data: parsed.data };
    throw new LatticeError('UNREACHABLE', `${gateway.id ?? gateway.http} sent an invalid response.`);
  };
  const { data } = await tryGateways(call.at ? [call.at] : account.gateways, op.isIdempotent, attempt, call.signal);
  return data as Output<Op, 'response'> | undefined;
}

/** Asks all gateways at once, for a read that a command can do without. Resolves with the first response, or undefined if all fail. */
export function raceGateways<Op extends Operation>(account: Account, op: Op, call: Call<Op> = {}) {
  return Promise.any(account.gateways.map((at) => callGateways(account, op, { ...call, at }))).catch(() => undefined);
}

/** Like callGateways, but resolves with the raw response, to be read as a stream. */
export function openAtGateways<Op extends Operation>(account: Account, op: Op, call: Call<Op> = {}): Promise<Response> {
  const attempt = async (gateway: Gateway) => {
    const response = await send(account, gateway, op, call);
    return response.ok ? response : readResponse(response).then(() => undefined);
  };
  return tryGateways(call.at ? [call.at] : account.gateways, op.isIdempotent, attempt, call.signal);
}

/** Sends one request to one gateway, and rejects as siteRequest does. */
export async function send<Op extends Operation>(
  account: Omit<Account, 'gateways'>,
  { http }: Gateway,
  op: Op,
  call: Call<Op>,
): Promise<Response> {
  const { body, timeoutMs = op.timeoutMs ?? TIMEOUT_MS, signal } = call;
  const response = await siteRequest(http, urlOf(op, call), {
    account,
    fetch: account.fetch,
    method: op.method,
    headers: { ...call.headers },
    body,
    timeoutMs,
    signal,
  });
  const warning = response.headers.get(WARNING_HEADER);
  if (warning !== null) gatewayWarnings.report?.(warning);
  return response;
}
