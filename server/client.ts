import type { IncomingMessage } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { z } from 'zod';
import { basicAuthHeader } from '../core/auth/index.ts';
import { tryParseJson } from '../core/bytes/index.ts';
import { duration, oneLine } from '../core/command/output.ts';
import { codeOf, ERROR_CODES, type ErrorCode, LatticeError, messageOf } from '../core/errors/index.ts';
import { entryHeaders } from '../core/gateway-client/index.ts';
import type { Endpoints } from '../core/local-mesh/index.ts';
import { pinnedTo } from '../core/net/links/index.ts';

const RESPONSE_BYTES_MAX = 1024 * 1024;
const errorSchema = z.object({ code: z.enum(Object.keys(ERROR_CODES) as ErrorCode[]), detail: z.string().optional() });

export interface NodeRequest<T> extends RequestOptions {
  /** Sent as JSON in a POST; without it, the request is a GET. */
  body?: unknown;
  schema: z.ZodType<T>;
  timeoutMs?: number;
}

/** Sends an HTTPS request to a node's API. Throws the error that the node returned, or NODE_UNREACHABLE. */
export async function nodeRequest<T>(url: string, options: NodeRequest<T>): Promise<T> {
  const { body, schema, timeoutMs = 5_000, ...rest } = options;
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const method = body === undefined ? 'GET' : 'POST';
      request(url, { agent: false, ...rest, method, signal }, resolve)
        .setHeader('content-type', 'application/json')
        .on('error', reject)
        .end(JSON.stringify(body));
    });
    let text = '';
    for await (const chunk of response.setEncoding('utf8')) {
      text += chunk;
      if (text.length > RESPONSE_BYTES_MAX) throw new Error('the response is too large');
    }
    const result = response.statusCode === 200 ? tryParseJson(text, schema) : undefined;
    if (result !== undefined) return result;
    const error = tryParseJson(text, errorSchema);
    if (error === undefined) throw new Error(`unexpected response (HTTP ${response.statusCode})`);
    throw new LatticeError(error.code, oneLine(error.detail ?? ERROR_CODES[error.code].what, 1_000));
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    const reason = signal.aborted ? `no response within ${duration(timeoutMs)}` : messageOf(cause);
    throw new LatticeError('NODE_UNREACHABLE', `${new URL(url).host}: ${reason}.`, { cause });
  }
}

/** Sends a user's request to the first node that responds. Throws that node's error, NODE_UNREACHABLE, USAGE. */
export async function askNodes<T>(endpoints: Endpoints, path: string, options: NodeRequest<T>): Promise<T> {
  const { nodes, ca, username, password } = endpoints;
  if (nodes === undefined || ca === undefined) {
    throw new LatticeError('USAGE', 'This mesh has no nodes, because it was not started with `lattice serve`.');
  }
  const headers = { authorization: basicAuthHeader(username, password), ...entryHeaders() };
  const reasons: string[] = [];
  for (const { url, keyPin } of nodes) {
    const trust = { ca, ...pinnedTo(keyPin) };
    try {
      await nodeRequest(`${url}/v1/ca`, { ...trust, schema: z.unknown() });
    } catch (error) {
      if (codeOf(error) !== 'NODE_UNREACHABLE') throw error;
      reasons.push(messageOf(error));
      continue;
    }
    return nodeRequest(`${url}${path}`, { timeoutMs: 60_000, ...options, ...trust, headers });
  }
  throw new LatticeError('NODE_UNREACHABLE', reasons.join(' '));
}
