import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { seesSite } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { type Board, visibleBoards } from '../../../core/protocol/boards.ts';
import type { BoardFeed } from '../feed/boards.ts';
import type { SettingsFeed } from '../feed/settings.ts';
import type { SiteFeed } from '../feed/sites.ts';
import type { Tiles } from '../feed/tiles.ts';
import type { Viewer, Views } from '../feed/views.ts';
import { type BoardView, LINK_HEADER, type PinView } from '../model/boards.ts';
import { OUTPUT, orderMetrics } from '../model/metric-order.ts';
import type { TileData } from '../model/types.ts';
import { loadScript } from './assets.ts';
import { checked } from './checked.ts';
import { SCOPE, viewerOf } from './scopes.ts';

/** The routes that read the one series that `device` and `metric` name. */
const SERIES_ROUTES = ['/api/history', '/api/history/consumption', '/api/history/alerts'];

export const wallQuery = z.object({
  days: z.stringbool().optional().describe("Add each tile's low, high, trend and amounts."),
});
export const boardsQuery = wallQuery.extend({ id: z.string().optional().describe('Also return its pins, as `view`.') });

/** Lets a request with a board's link read that board and its charts' series. Throws for everything else. */
export async function admitLink(boards: Pick<BoardFeed, 'ofLink'>, request: FastifyRequest): Promise<void> {
  const { pins } = await boards.ofLink(String(request.headers[LINK_HEADER]));
  const { url = '' } = request.routeOptions;
  const { site, device, metric } = request.query as Record<string, unknown>;
  const isPinned = pins.some(
    ({ item, isRemoved }) =>
      !isRemoved && item.kind !== 'tile' && item.site === site && item.device === device && item.metric === metric,
  );
  if (request.method === 'GET' && (url === '/api/wall' || (SERIES_ROUTES.includes(url) && isPinned))) return;
  throw new LatticeError('REFUSED_FOR_SAFETY', 'This link shows one board and nothing else.');
}

export interface BoardSources {
  site: string;
  sites: Pick<SiteFeed, 'read'>;
  boards: BoardFeed;
  views: Pick<Views, 'rows'>;
  tiles: Pick<Tiles, 'of'>;
  settings: SettingsFeed;
  clock: Clock;
}

export function boardRoutes(sources: BoardSources): FastifyPluginAsync {
  const { site, sites, boards, tiles, settings, clock } = sources;
  async function viewOf({ name, pins, units }: Board, hasDays = false, viewer: Viewer = {}): Promise<BoardView> {
    const present = Map.groupBy(
      pins.flatMap(({ item, isRemoved }) => (isRemoved ? [] : item)),
      (item) => item.site,
    );
    const [firing, script] = await Promise.all([boards.firing(viewer.scope), loadScript()]);
    const load = async (name: string | undefined) => {
      const tiled = present.get(name)?.flatMap(({ kind, device }) => (kind === 'tile' ? device : [])) ?? [];
      // A connected site needs no device filter, since a user's scope includes either all of its devices or none.
      const from = name
        ? await sites.read(name, viewer.scope)
        : { rows: (ids: string[]) => sources.views.rows(ids, viewer), tiles, alerts: firing };
      const rows = await from.rows([...new Set(present.get(name)?.map(({ device }) => device))]);
      const alerts = from.alerts.flatMap(({ rule, ruleLabel, device, isSilenced, severity, isMissing, ...of }) =>
        tiled.includes(device)
          ? {
              rule,
              ruleLabel,
              device,
              isSilenced,
              severity,
              isMissing,
              ...(isMissing && { metric: of.metric, isFlapping: of.isFlapping }),
            }
          : [],
      );
      const days = hasDays ? await from.tiles.of(rows.filter(({ id }) => tiled.includes(id))) : [];
      return { rows, alerts, days };
    };
    const loads = [...present.keys()].map(async (name) => [name, await load(name).catch(() => undefined)] as const);
    const bySite = new Map(await Promise.all(loads));
    const pinView = (pin: Board['pins'][number]): PinView => {
      if (pin.isRemoved) return pin;
      const { item } = pin;
      const from = bySite.get(item.site);
      if (from === undefined) return { ...pin, fault: 'This site is unavailable.' };
      const row = from.rows.find(({ id }) => id === item.device);
      if (row === undefined) return pin;
      const tile = { ...from.days.find((each) => each.row.id === row.id), row };
      if (item.kind === 'tile') return { ...pin, tile, ...(item.site && { alerts: from.alerts }) };
      const own = <T>(all: Readonly<Record<string, T>> = {}) =>
        Object.hasOwn(all, item.metric) ? all[item.metric] : undefined;
      const kind = orderMetrics(row).find(({ metric }) => metric === item.metric)?.kind;
      const value = row.older?.includes(item.metric) ? undefined : own(row.values);
      const { name, state, units, labels } = row;
      return {
        ...pin,
        series: {
          name,
          state,
          kind,
          unit: own(units),
          markedUnit: own(row.markedUnits),
          label: own(labels),
          states: own(row.states),
          value,
        },
      };
    };
    const alerts = bySite.get(undefined)?.alerts ?? [];
    const views = pins.map(pinView);
    let held: TileData['overrides'];
    for (const { item, tile } of views) {
      const metrics = Object.keys(tile?.row.values ?? {});
      if (!tile || item.site || !metrics.some((metric) => OUTPUT.test(metric))) continue;
      held ??= await boards.overrides();
      tile.overrides = held?.filter((each) => metrics.some((metric) => each.switch === `${item.device}:${metric}`));
    }
    return { name, site, units, atMs: clock.wallMs(), version: script.etag, pins: views, alerts };
  }

  return async (scope) => {
    scope.get('/api/wall', async ({ headers, query }) => {
      const [board] = await Promise.all([boards.ofLink(String(headers[LINK_HEADER])), settings.refresh()]);
      return viewOf({ ...board, units: board.units ?? settings.current?.units }, checked(wallQuery, query).days);
    });
    scope.get('/api/boards', SCOPE.filter, async (request) => {
      const { id, days } = checked(boardsQuery, request.query);
      const all = visibleBoards(await boards.read(), request.sees, (name) => seesSite(request.user?.scope, name, site));
      const board = all.find((each) => each.id === id);
      return { boards: all, view: board && (await viewOf(board, days, viewerOf(request))) };
    });
  };
}
