import { subscribe } from 'node:diagnostics_channel';
import type { FastifyInstance } from 'fastify';
import { z } from 'zod';
import { runningNodes } from './threads.ts';

/*
 * A gateway in the test's process responds with an error instead of a body that does not fit its operation's schema. The compiler cannot
 * see a cast or a NaN, and neither the console's pages nor a test's own requests parse what they get.
 */
subscribe('fastify.initialization', (message) => {
  if (runningNodes.size === 0) return;
  const { fastify } = message as { fastify: FastifyInstance };
  fastify.addHook('onSend', (request, reply, payload, done) => {
    const op = request.routeOptions.config.operation;
    const isChecked = op?.response && !op.responseType && reply.statusCode < 300 && typeof payload === 'string';
    const error = isChecked && op.response?.safeParse(JSON.parse(payload)).error;
    if (!error) return done(null, payload);
    const detail = `The response of ${op.name} does not fit its schema: ${z.prettifyError(error)}`;
    console.error(detail);
    reply.code(500);
    done(null, JSON.stringify({ code: 'INTERNAL', detail }));
  });
});
