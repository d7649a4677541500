import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import type { SiteFeed } from '../feed/sites.ts';
import type { Tiles } from '../feed/tiles.ts';
import type { Views } from '../feed/views.ts';
import { checked } from './checked.ts';
import { siteQuery } from './history.ts';
import { SCOPE, viewerOf } from './scopes.ts';

const TILES_MAX = 100;

export const tilesQuery = siteQuery.extend({
  ids: z.string().refine((ids) => ids.split(',').length <= TILES_MAX, `must name at most ${TILES_MAX} devices`),
  amounts: z.stringbool().optional().describe("Return the main counters' consumption today, instead of `day`."),
});

export function tileRoutes(tiles: Tiles, views: Pick<Views, 'rows'>, sites: SiteFeed): FastifyPluginAsync {
  return async (scope) => {
    scope.get('/api/tiles', SCOPE.filter, async (request) => {
      const { site, ids, amounts } = checked(tilesQuery, request.query);
      const part = amounts ? 'amounts' : 'day';
      const connected = site ? await sites.read(site, request.user?.scope) : undefined;
      const wanted = ids.split(',');
      const rows = connected ? connected.rows(wanted) : await views.rows(wanted, viewerOf(request));
      rows.sort((one, other) => wanted.indexOf(one.id) - wanted.indexOf(other.id));
      return (connected?.tiles ?? tiles).of(rows, [part]);
    });
  };
}
