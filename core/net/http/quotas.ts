import type { FastifyInstance, FastifyRequest } from 'fastify';
import { LatticeError } from '../../base/errors/index.ts';
import { Quotas } from '../../base/structures/index.ts';

const BODIES_BYTES_MAX = 64 * 1024 * 1024;

/** The limits that the users of an HTTP server share. */
export function quotasOf(app: FastifyInstance): Quotas {
  if (!app.hasDecorator('quotas')) app.decorate('quotas', new Quotas());
  return app.getDecorator<Quotas>('quotas');
}

/** Before a request body is read, counts its declared size against the user's quota, or the client IP's if nobody is logged in. */
export function limitBodies(app: FastifyInstance, userOf: (request: FastifyRequest) => string | undefined): void {
  const bodies = quotasOf(app).of('request bodies', BODIES_BYTES_MAX);
  app.addHook('preParsing', async (request, reply) => {
    const { headers, routeOptions, ip } = request;
    const declared = headers['transfer-encoding'] ? Number.POSITIVE_INFINITY : Number(headers['content-length'] ?? 0);
    if (!bodies.takeUntilClosed(reply.raw, userOf(request) ?? ip, Math.min(declared, routeOptions.bodyLimit)))
      throw new LatticeError('QUOTA_EXCEEDED', 'Too many request bodies are being received; retry shortly.');
  });
}
