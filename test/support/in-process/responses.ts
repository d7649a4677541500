import { subscribe } from 'node:diagnostics_channel';
import type { FastifyInstance } from 'fastify';
import { z } from 'zod';
import type { Operation } from '../../../core/clients/gateway-client/index.ts';
import { runningNodes } from './threads.ts';

/** These answer a record that is written back unchanged with that record (docs/api.md), which their own response cannot express. */
const ECHOING = /^POST \/(alerts\/rules\/:name\/silence|inputs\/add|invitations|users(\/:username)?)$/;
const isWrittenBack = ({ name, body: schema }: Operation, body: unknown): boolean =>
  ECHOING.test(name) && Object.keys(Object(body)).some((key) => !(key in (schema as z.ZodObject).shape));

/*
 * A gateway in the test's process responds with an error instead of a body that does not fit its operation's schema. The compiler cannot
 * see a cast or a NaN, and neither the console's pages nor a test's own requests parse what they get.
 */
subscribe('fastify.initialization', (message) => {
  if (runningNodes.size === 0) return;
  const { fastify } = message as { fastify: FastifyInstance };
  fastify.addHook('onSend', (request, reply, payload, done) => {
    const op = request.routeOptions.config.operation;
    if (op && isWrittenBack(op, request.body)) return done(null, payload);
    const isChecked = op?.response && !op.responseType && reply.statusCode < 300 && typeof payload === 'string';
    const error = isChecked && op.response?.safeParse(JSON.parse(payload)).error;
    if (!error) return done(null, payload);
    const detail = `The response of ${op.name} does not fit its schema: ${z.prettifyError(error)}`;
    console.error(detail);
    reply.code(500);
    done(null, JSON.stringify({ code: 'INTERNAL', detail }));
  });
});
