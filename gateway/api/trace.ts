import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Identity } from '../../core/auth/index.ts';
import {
  type DeviceRejections,
  type Inquiry,
  isMeshName,
  type TraceView,
  traceRequestSchema,
} from '../../core/protocol/index.ts';
import { answerErrors, checked } from './coordination/index.ts';

export interface TraceApi {
  rejections(inquiry: Inquiry): Promise<DeviceRejections>;
  trace(inquiry: Inquiry): Promise<TraceView>;
}

const name = z.string().refine(isMeshName, 'must be 1 to 64 letters, digits, dots, dashes or underscores');
const paramsSchema = z.object({ site: name, device: name });

/** Below /devices/{site}/{device}, for users who may read the device. A trace changes nothing, so readers may run one. */
export function traceRoutes(api: TraceApi): FastifyPluginAsync {
  return async (scope) => {
    answerErrors(scope);
    scope.get('/rejections', (request) => api.rejections(inquiryOf(request)));
    scope.post('/trace', (request) =>
      api.trace({ ...inquiryOf(request), trace: checked(traceRequestSchema, request.body) }),
    );
  };
}

function inquiryOf({ params, identity }: FastifyRequest): Inquiry {
  const { username, role } = identity as Identity;
  return { ...checked(paramsSchema, params), user: { username, role } };
}
