import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { AccountDirectory } from '../core/auth/index.ts';
import { LatticeError } from '../core/errors/index.ts';
import { accountsOf, assertKeyNotReplaced } from '../core/local-mesh/index.ts';
import type { NodeSetup } from './plan.ts';

/**
 * A node's API does not restart for a new site key. These hooks keep a login from before the change from getting a token that is valid
 * after it. Add them before the hook that authenticates.
 */
export function refuseReplacedLogins(app: FastifyInstance, setup: NodeSetup, directory: AccountDirectory): void {
  const before = new WeakMap<FastifyRequest, { siteKey: string; replaced: string[] }>();
  app.addHook('onRequest', async (request) => {
    // A built-in user's new password arrives with the key, and its account record some seconds later.
    const replaced = accountsOf(setup.secrets).flatMap(({ username, updatedMs = 0 }) =>
      updatedMs > directory.updatedMs(username) ? username : [],
    );
    before.set(request, { siteKey: setup.secrets.siteKey, replaced });
  });
  app.addHook('preHandler', async (request) => {
    if (before.get(request)?.replaced.includes(request.identity?.username ?? ''))
      throw new LatticeError('AUTH_FAILED', 'The password has just been replaced.');
  });
  app.addHook('preSerialization', async (request, { statusCode }) => {
    if (statusCode === 200 && request.method !== 'GET')
      assertKeyNotReplaced(setup.dataDir, before.get(request)?.siteKey);
  });
}
