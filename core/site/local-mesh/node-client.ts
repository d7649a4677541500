import type { RequestOptions } from 'node:https';
import { z } from 'zod';
import { basicAuthHeader } from '../../auth/index.ts';
import { tryParseJson } from '../../base/bytes/index.ts';
import { duration, oneLine } from '../../base/command/output.ts';
import { codeOf, ERROR_CODES, type ErrorCode, LatticeError, messageOf } from '../../base/errors/index.ts';
import { httpRequest } from '../../net/http/request.ts';
import { pinnedTo } from '../../net/links/index.ts';
import { PROTOCOL_HEADER, PROTOCOL_VERSION, protocolIn } from '../../protocol/versions.ts';
import type { Endpoints } from './endpoints.ts';

const RESPONSE_BYTES_MAX = 1024 * 1024;
const errorSchema = z.object({ code: z.enum(Object.keys(ERROR_CODES) as ErrorCode[]), detail: z.string().optional() });

export interface NodeRequest<T> extends RequestOptions {
  /** Sent as JSON in a POST; without it, the request is a GET. */
  body?: unknown;
  headers?: Record<string, string>;
  schema: z.ZodType<T>;
  timeoutMs?: number;
}

/** A node that runs, but with another protocol version. */
export class OtherVersion extends LatticeError {
  readonly isOlder: boolean;

  constructor(host: string, isOlder: boolean) {
    const advice = isOlder
      ? 'an older version of Lattice. Upgrade it'
      : 'a later version of Lattice. Upgrade this machine';
    super('VERSION_MISMATCH', `The node at ${host} runs ${advice}.`);
    this.isOlder = isOlder;
  }
}

/**
 * Sends an HTTPS request to a node's API. Throws the error that the node returned, OtherVersion or NODE_UNREACHABLE. The version is known
 * only from the response, so ask for `/v1/ca` before a change.
 */
export async function nodeRequest<T>(url: string, options: NodeRequest<T>): Promise<T> {
  const { body, schema, timeoutMs = 5_000, ...rest } = options;
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const method = body === undefined ? 'GET' : 'POST';
    const headers = { ...options.headers, 'content-type': 'application/json', [PROTOCOL_HEADER]: PROTOCOL_VERSION };
    const request = { agent: false, ...rest, protocol: 'https:', method, headers, signal, body: JSON.stringify(body) };
    const { status, headers: received, body: text } = await httpRequest(url, request, RESPONSE_BYTES_MAX);
    const protocol = protocolIn(received[PROTOCOL_HEADER]);
    if (protocol !== PROTOCOL_VERSION) throw new OtherVersion(new URL(url).host, protocol < PROTOCOL_VERSION);
    const result = status === 200 ? tryParseJson(text, schema) : undefined;
    if (result !== undefined) return result;
    const error = tryParseJson(text, errorSchema);
    if (error === undefined) throw new Error(`unexpected response (HTTP ${status})`);
    throw new LatticeError(error.code, oneLine(error.detail ?? ERROR_CODES[error.code].what, 1_000));
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    const reason = signal.aborted ? `no response within ${duration(timeoutMs)}` : messageOf(cause);
    throw new LatticeError('NODE_UNREACHABLE', `${new URL(url).host}: ${reason}.`, { cause });
  }
}

/** Sends a user's request to the first node that responds. Throws that node's error, NODE_UNREACHABLE, VERSION_MISMATCH, USAGE. */
export async function askNodes<T>(endpoints: Endpoints, path: string, options: NodeRequest<T>): Promise<T> {
  const { nodes, ca, username, password } = endpoints;
  if (nodes === undefined || ca === undefined) {
    throw new LatticeError('USAGE', 'This mesh has no nodes, because it was not started with `lattice serve`.');
  }
  const headers = { authorization: basicAuthHeader(username, password) };
  const errors: unknown[] = [];
  for (const { url, keyPin } of nodes) {
    const trust = { ca, ...pinnedTo(keyPin) };
    try {
      await nodeRequest(`${url}/v1/ca`, { ...trust, schema: z.unknown() });
    } catch (error) {
      if (codeOf(error) !== 'NODE_UNREACHABLE' && !(error instanceof OtherVersion)) throw error;
      errors.push(error);
      continue;
    }
    return nodeRequest(`${url}${path}`, { timeoutMs: 60_000, ...options, ...trust, headers });
  }
  throw (
    errors.find((error) => error instanceof OtherVersion) ??
    new LatticeError('NODE_UNREACHABLE', errors.map(messageOf).join(' '))
  );
}
