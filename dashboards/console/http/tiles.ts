import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import type { Demand } from '../feed/demand.ts';
import type { SiteFeed } from '../feed/sites.ts';
import type { Tiles } from '../feed/tiles.ts';
import { checked } from './checked.ts';
import { siteQuery } from './history.ts';
import { SCOPE } from './scopes.ts';

const TILES_MAX = 100;

export const tilesQuery = siteQuery.extend({
  ids: z.string().refine((ids) => ids.split(',').length <= TILES_MAX, `must name at most ${TILES_MAX} devices`),
  amounts: z.stringbool().optional().describe("Return the main counters' consumption today, instead of `day`."),
});

export function tileRoutes(tiles: Tiles, demand: Pick<Demand, 'use'>, sites: SiteFeed): FastifyPluginAsync {
  return async (scope) => {
    scope.get('/api/tiles', SCOPE.filter, async (request) => {
      const { site, ids, amounts } = checked(tilesQuery, request.query);
      const part = amounts ? 'amounts' : 'day';
      if (site) return (await sites.read(site, request.user?.scope)).tiles.of(ids.split(','), undefined, [part]);
      await demand.use();
      return tiles.of(ids.split(','), request.sees, [part]);
    });
  };
}
