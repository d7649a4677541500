import type { FastifyInstance, FastifyRequest } from 'fastify';
import { LatticeError } from '../../core/base/errors/index.ts';
import { WARNING_HEADER } from '../../core/clients/gateway-client/index.ts';
import { REPEATED_HEADER, REQUEST_HEADER, TIMEOUT_HEADER } from '../../core/operations/coordination.ts';
import { TOTAL_HEADER } from '../../core/operations/devices.ts';
import { PROTOCOL_HEADER } from '../../core/protocol/versions.ts';
import { describeError } from './errors.ts';

const PREFLIGHT_HEADERS = {
  'access-control-allow-methods': 'GET, POST, PUT, DELETE',
  'access-control-allow-headers': [
    'authorization',
    'content-type',
    REQUEST_HEADER,
    REPEATED_HEADER,
    TIMEOUT_HEADER,
  ].join(),
  'access-control-max-age': '600',
};
const EXPOSED_HEADERS = ['link', 'etag', TOTAL_HEADER, PROTOCOL_HEADER, WARNING_HEADER].join();

/**
 * Lets web pages of the allowed origins call the API (https://fetch.spec.whatwg.org/#http-cors-protocol). A page must send a password
 * itself: without Access-Control-Allow-Credentials, it cannot use one that the browser remembers.
 * Call this before adding authentication, since a preflight request has no password, and a page must be able to read a 401.
 */
export function admitWebPages(app: FastifyInstance, allowed: () => readonly string[]): void {
  app.addHook('onRequest', (request, reply, next) => {
    const { origin } = request.headers;
    if (origin === undefined) return next();
    const isAllowed = allowed().includes(origin);
    if (isAllowed) {
      reply.header('access-control-allow-origin', origin).header('vary', 'origin');
      reply.header('access-control-expose-headers', EXPOSED_HEADERS);
      if (request.method === 'OPTIONS') return void reply.code(204).headers(PREFLIGHT_HEADERS).send();
    }
    const refusal = refusalOf(request, isAllowed);
    if (refusal === undefined) return next();
    const remedy = 'docs/web-pages.md says what a page may call.';
    reply.code(403).send(describeError(new LatticeError('REFUSED_FOR_SAFETY', refusal, { remedy })));
  });
}

function refusalOf({ method, headers, routeOptions }: FastifyRequest, canReadResponse: boolean): string | undefined {
  // Any page can make a browser send a POST of another type without a preflight, and with a password that the browser remembers.
  if (method === 'POST' && !/^application\/json\s*(;|$)/i.test(headers['content-type'] ?? ''))
    return 'A web page must send a POST as application/json.';
  const op = routeOptions.config.operation;
  // As with the console, the operations on keys, password hashes and backups stay out of browsers.
  const isSecret = op?.access === 'admin' && !op.console;
  // A page gets nothing without a password. The refusal of /health still has the version, which is all that the client needs of it.
  const isOpen = op?.access === 'public' && canReadResponse;
  return isSecret || isOpen ? `A web page cannot call ${op.name}.` : undefined;
}
