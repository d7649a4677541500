import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { codeOf, ERROR_CODES, LatticeError, messageOf } from '../../core/errors/index.ts';
import { isMeshName, parseShadowRequest, SHADOW_BYTES_MAX } from '../../core/protocol/index.ts';
import { type Shadows, shadowStatusOf } from '../devices/shadows/index.ts';
import { requireOperator } from './require-operator.ts';

/** What the routes need of the shadows. */
export type ShadowsApi = Pick<Shadows, 'get' | 'desire' | 'settle'>;

const BODY = { bodyLimit: SHADOW_BYTES_MAX, config: { nestingCode: 'SHADOW_INVALID' } } as const;

const meshName = z.string().refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
const deviceSchema = z.strictObject({ site: meshName, device: meshName });
export const settlementSchema = z.strictObject({ setting: z.string().min(1).max(128), value: z.json() });

/**
 * The shadow of a device: GET it; POST `{ state: { desired } }`, which is answered by the whole document; POST settle
 * `{ setting, value }` ends a conflict. Operators alone change something.
 */
export function shadowRoutes(shadows: ShadowsApi): (app: FastifyInstance) => Promise<void> {
  return async (app) => {
    app.setErrorHandler((error, _request, reply) => answerError(reply, error));
    app.get('/', async (request) => {
      const { site, device } = deviceOf(request);
      const found = shadows.get(site, device);
      if (found === undefined) throw new LatticeError('SHADOW_UNKNOWN', `${site}/${device} has no shadow.`);
      return found;
    });
    app.post('/', BODY, async (request) => {
      requireOperator(request);
      const { site, device } = deviceOf(request);
      const asked = parseShadowRequest(request.body);
      const document = await shadows.desire(site, device, asked, userOf(request));
      return asked.clientToken === undefined ? document : { ...document, clientToken: asked.clientToken };
    });
    app.post('/settle', BODY, async (request) => {
      requireOperator(request);
      const { site, device } = deviceOf(request);
      const { setting, value } = parsed(settlementSchema, request.body);
      return shadows.settle(site, device, setting, value, userOf(request));
    });
  };
}

const userOf = ({ identity }: FastifyRequest): string => identity?.username ?? '';
const deviceOf = ({ params }: FastifyRequest) => parsed(deviceSchema, params);

function parsed<T>(schema: z.ZodType<T>, value: unknown): T {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  throw new LatticeError('SHADOW_INVALID', z.prettifyError(result.error));
}

function answerError(reply: FastifyReply, error: unknown): FastifyReply {
  // A body that is no JSON, or too large, is a fault of the request that the framework has found.
  const statusCode = (error as { statusCode?: unknown }).statusCode;
  const isOfRequest = !(error instanceof LatticeError) && typeof statusCode === 'number' && statusCode < 500;
  const code = isOfRequest ? 'SHADOW_INVALID' : codeOf(error);
  const status = isOfRequest ? statusCode : code === 'OPERATOR_REQUIRED' ? 403 : shadowStatusOf(error);
  return reply.code(status).send({ code, ...ERROR_CODES[code], detail: messageOf(error) });
}
