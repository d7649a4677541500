import { Readable } from 'node:stream';
import type { ReadableStream } from 'node:stream/web';
import type { FastifyPluginAsync, RouteOptions } from 'fastify';
import { z } from 'zod';
import { ERROR_CODES, type ErrorCode, LatticeError } from '../../../core/base/errors/index.ts';
import { errorSchema, WARNING_HEADER } from '../../../core/clients/gateway-client/index.ts';
import { quotasOf } from '../../../core/net/http/index.ts';
import { IMPORT } from '../../../core/operations/adding.ts';
import { DEVICE_BATCHES } from '../../../core/operations/device-batches.ts';
import { isForConsole } from '../../../core/operations/index.ts';
import { INPUTS } from '../../../core/operations/inputs.ts';
import { RECOVERY } from '../../../core/operations/recovery.ts';
import type { GatewayClient } from '../feed/gateways.ts';
import type { ApiFault } from '../model/types.ts';
import { delegationOf } from './login.ts';
import { SCOPE } from './scopes.ts';

const PREFIX = '/api/gateway';
const BODY_BYTES_MAX = 64 * 1024;
const IN_FLIGHT_MAX = 128;

const gatewayFault = errorSchema.extend({ message: z.string() }).partial();

/** Forwards `/api/gateway/ROUTE` to a gateway as the logged-in user. The gateway checks the role and writes the audit entry. */
export function forwardRoutes(gateways: Pick<GatewayClient, 'send'>): FastifyPluginAsync {
  return async (scope) => {
    const inFlight = quotasOf(scope).of('requests to gateways', IN_FLIGHT_MAX);
    scope.removeAllContentTypeParsers();
    scope.addContentTypeParser('application/json', { parseAs: 'buffer' }, (_request, body, done) => done(null, body));
    const route: RouteOptions = {
      method: ['GET', 'POST', 'DELETE'],
      url: `${PREFIX}/*`,
      // The console checks no scope here, since the gateway applies the operation's own scope rule.
      ...SCOPE.open,
      bodyLimit: BODY_BYTES_MAX,
      async handler(request, reply) {
        const { method } = request;
        const target = new URL(request.url, 'http://console');
        const path = target.pathname.slice(PREFIX.length);
        if (!target.pathname.startsWith(PREFIX) || !isForConsole(method, path)) {
          throw new LatticeError('REFUSED_FOR_SAFETY', 'This operation is not available through the console.');
        }
        if (reply.raw.destroyed) return reply.hijack();
        if (!inFlight.takeUntilClosed(reply.raw, request.user?.username ?? request.ip))
          throw new LatticeError('CONNECTIONS_EXHAUSTED', 'Too many requests are in flight.');
        const closed = new AbortController();
        reply.raw.once('close', () => closed.abort());
        const gateway = target.searchParams.get('gateway') ?? undefined;
        target.searchParams.delete('gateway');
        try {
          const [user, url, body] = [delegationOf(request), path + target.search, request.body as Buffer | undefined];
          const response = await gateways.send({ user, method, url, gateway, body, signal: closed.signal });
          if (response.headers.has(WARNING_HEADER)) reply.header(WARNING_HEADER, response.headers.get(WARNING_HEADER));
          // A gateway's 401 becomes a 502, since a 401 would tell the page that its own session has ended.
          if (!response.ok)
            return reply.code(response.status === 401 ? 502 : response.status).send(await faultOf(response));
          reply.code(response.status).type(response.headers.get('content-type') ?? 'application/json');
          return reply.send(response.body && Readable.fromWeb(response.body as ReadableStream));
        } catch (error) {
          if (!(error instanceof LatticeError) || error.code === 'USAGE') throw error;
          return reply.code(502).send({ code: error.code, message: error.message, remedy: error.remedy });
        }
      },
    };
    scope.route(route);
    for (const { path, bodyLimit } of [
      IMPORT.file,
      DEVICE_BATCHES.read,
      DEVICE_BATCHES.apply,
      INPUTS.add,
      RECOVERY.uploadPart,
    ])
      scope.route({ ...route, method: 'POST', url: PREFIX + path, bodyLimit });
  };
}

async function faultOf(response: Response): Promise<ApiFault> {
  const fault = gatewayFault.safeParse(await response.json().catch(() => undefined)).data ?? {};
  const code = fault.code ?? (response.status === 404 ? 'NOT_FOUND' : 'UNREACHABLE');
  return {
    code,
    message: fault.detail ?? fault.what ?? fault.message ?? `The gateway returned HTTP ${response.status}.`,
    remedy: Object.hasOwn(ERROR_CODES, code) ? ERROR_CODES[code as ErrorCode].remedy : '',
    facts: fault.facts,
  };
}
