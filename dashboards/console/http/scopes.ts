import type { FastifyInstance, FastifyRequest } from 'fastify';
import { type AccountDirectory, admitsScope, scopeViewOf } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Viewer } from '../feed/views.ts';

/**
 * Route options that say how to treat a user with a scope, who may see only some devices. `open` checks nothing, `device` checks the
 * query's `site`, `device` and `metric` before the handler runs, and `filter` leaves it to the handler to filter its response.
 */
export const SCOPE = {
  open: { config: { scope: 'open' } },
  device: { config: { scope: 'device' } },
  filter: { config: { scope: 'filter' } },
} as const;

export const viewerOf = ({ user, sees }: FastifyRequest): Viewer => ({ scope: user?.scope, sees });

/**
 * Enforces each route's SCOPE option, and sets `request.sees`, which tests whether the user may see a device, by the device's location and
 * name at the time of the test. Register this after the login hook, since it needs `request.user`.
 */
export function applyScopes(app: FastifyInstance, directory: AccountDirectory, ownSite: string): void {
  app.decorateRequest('sees', undefined);
  app.addHook('onRequest', async (request) => {
    const scope = request.user?.scope;
    const rule = request.routeOptions.config.scope;
    if (scope === undefined || rule === 'open') return;
    if (!admitsScope(rule)) throw new LatticeError('OUT_OF_SCOPE', 'This covers the whole site.');
    const view = scopeViewOf(directory, scope);
    if (view === undefined)
      throw new LatticeError('SETTINGS_NOT_LOADED', "No gateway has reported the devices' locations yet.");
    request.sees = (device, metric) => scopeViewOf(directory, scope)?.sees(device, metric) ?? false;
    const { site, device, metric } = request.query as Record<string, unknown>;
    if (rule !== 'device') return;
    if (!(site === undefined ? request.sees(String(device), String(metric)) : view.seesSite(String(site), ownSite)))
      throw new LatticeError('OUT_OF_SCOPE', 'None of your devices has that metric.');
  });
}
