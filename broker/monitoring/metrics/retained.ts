import { Readable } from 'node:stream';
import type { FastifyInstance } from 'fastify';
import { ADMIN_USERNAME } from '../../../core/auth/index.ts';
import { ERROR_CODES } from '../../../core/errors/index.ts';
import { parseMeshTopic } from '../../../core/protocol/index.ts';
import { encodeRecord, type Retained } from '../../persistence/state/index.ts';

/** GET /retained, for backups: one Base64 journal record per line. It bypasses ACLs, so it needs the site key's account. */
export function retainedRoute(app: FastifyInstance, entries: () => Iterable<Retained>): void {
  app.get('/retained', ({ identity }, reply) => {
    if (identity?.username !== ADMIN_USERNAME || identity.role !== 'operator') {
      return reply.code(403).send({ code: 'TOPIC_FORBIDDEN', ...ERROR_CODES.TOPIC_FORBIDDEN });
    }
    const lines = Readable.from([...entries()])
      .filter(isBackedUp)
      .map((entry: Retained) => `${encodeRecord({ ...entry, kind: 'retained' }).toString('base64')}\n`);
    return reply.type('text/plain').send(lines);
  });
}

/** Omits tombstones, `$SYS` and health messages. */
function isBackedUp({ topic, payload }: Retained): boolean {
  return payload.length > 0 && !topic.startsWith('$SYS/') && parseMeshTopic(topic)?.kind !== 'health';
}
