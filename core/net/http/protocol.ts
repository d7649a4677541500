import type { FastifyInstance } from 'fastify';
import { PROTOCOL_HEADER, PROTOCOL_VERSION } from '../../protocol/versions.ts';

/** Adds the protocol version to every response. It is not a hook, since Fastify skips those for the 503 of a server that is closing. */
export function announceProtocol({ server }: Pick<FastifyInstance, 'server'>): void {
  server.prependListener('request', (_request, response) => response.setHeader(PROTOCOL_HEADER, PROTOCOL_VERSION));
}
