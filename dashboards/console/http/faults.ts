import type { FastifyInstance, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { FAULT_NAMES, FAULTS_PATH, type FaultName } from '../model/faults.ts';
import { checked } from './checked.ts';

export const faultBody = z.object({ fault: z.enum(FAULT_NAMES) });

/** Starts the named fault, if any, and resolves with the FaultRun. Only the demo has one. */
export type FaultControl = (fault?: FaultName) => Promise<unknown>;

/** The server's hooks have already checked the login, the CSRF token, and that the user has no scope. */
export function faultRoutes(app: FastifyInstance, control: FaultControl): void {
  const onRequest = async ({ user }: FastifyRequest): Promise<void> => {
    if (user?.role !== 'operator') throw new LatticeError('OPERATOR_REQUIRED', 'Only an operator can break the demo.');
  };
  app.get(FAULTS_PATH, { onRequest }, () => control());
  app.post(FAULTS_PATH, { onRequest }, async ({ body }) => control(checked(faultBody, body).fault));
}
