import type { FastifyInstance } from 'fastify';
import { admitsScope, type ScopeFacts, seesSite, visibility } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { locationKey } from '../../core/protocol/index.ts';
import { describeError } from './errors.ts';

export interface ScopesApi {
  site: string;
  facts(): Promise<ScopeFacts>;
}

/**
 * Restricts users who have a scope, that is, access to only some devices. Each route's `config.scope` decides whether they may call it, and
 * `request.sees` is set to a test for their devices. Without `scopes`, such users see no device.
 */
export function applyScopes(app: FastifyInstance, scopes: ScopesApi | undefined): void {
  app.decorateRequest('sees', undefined);
  app.addHook('onRequest', async (request, reply) => {
    const scope = request.identity?.scope;
    const rule = request.routeOptions.config.scope;
    if (scope === undefined || rule === 'open') return undefined;
    if (request.routeOptions.config.isForPrefixes && request.identity?.prefixes) return undefined;
    if (!admitsScope(rule))
      return reply.code(403).send(describeError(new LatticeError('OUT_OF_SCOPE', 'This covers the whole site.')));
    request.sees = Object.assign(visibility(scope, await scopes?.facts()), {
      site: (name: string) => seesSite(scope, name, scopes?.site ?? name),
      location: (name: string) => scope.locations.some((each) => locationKey(each) === locationKey(name)),
    });
    const { site, device = '' } = request.params as Record<string, string>;
    if (rule !== 'device' || (site === scopes?.site && request.sees(device))) return undefined;
    // The response is the same whether or not the device exists.
    const what = 'None of your devices has that name.';
    const fault =
      request.method === 'GET' ? { code: 'NOT_FOUND', what } : describeError(new LatticeError('USAGE', what));
    return reply.code(404).send(fault);
  });
}
