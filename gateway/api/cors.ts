import type { FastifyInstance } from 'fastify';
import { DEVICES, TOTAL_HEADER } from '../../core/operations/devices.ts';
import { EXPORT } from '../../core/operations/export.ts';

const PATHS = [EXPORT.readings.path, DEVICES.list.path];
const PREFLIGHT_HEADERS = {
  'access-control-allow-headers': 'authorization, content-type',
  'access-control-max-age': '600',
};

/**
 * Lets web pages of the allowed origins read history and latest values (https://fetch.spec.whatwg.org/#http-cors-protocol). A page must
 * send a password itself: without Access-Control-Allow-Credentials, it cannot use one that the browser remembers.
 * Call this before adding authentication, since a preflight request has no password, and a page must be able to read a 401.
 */
export function allowOrigins(app: FastifyInstance, allowed: () => readonly string[] | undefined): void {
  app.addHook('onRequest', ({ method, url, headers: { origin } }, reply, next) => {
    if (origin === undefined || !allowed()?.includes(origin) || !PATHS.includes(url.split('?', 1)[0] as string))
      return next();
    reply.header('access-control-allow-origin', origin).header('vary', 'origin');
    reply.header('access-control-expose-headers', `link, ${TOTAL_HEADER}`);
    if (method === 'OPTIONS') reply.code(204).headers(PREFLIGHT_HEADERS).send();
    else next();
  });
}
