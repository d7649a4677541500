import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { LatticeError } from '../../../core/errors/index.ts';
import { type Board, visibleBoards } from '../../../core/protocol/boards.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { BoardFeed } from '../feed/boards.ts';
import type { Demand } from '../feed/demand.ts';
import type { SettingsFeed } from '../feed/settings.ts';
import type { Tiles } from '../feed/tiles.ts';
import type { Trends } from '../feed/trends.ts';
import { type BoardView, LINK_HEADER, type PinView } from '../model/boards.ts';
import type { DeviceTable } from '../model/devices.ts';
import { orderMetrics } from '../model/metric-order.ts';
import { loadScript } from './assets.ts';
import { checked } from './checked.ts';
import { SCOPE } from './scopes.ts';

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
  const { device, metric } = request.query as Record<string, unknown>;
  const isPinned = pins.some(
    ({ item, isRemoved }) => !isRemoved && item.kind !== 'tile' && item.device === device && item.metric === metric,
  );
  if (request.method === 'GET' && (url === '/api/wall' || (SERIES_ROUTES.includes(url) && isPinned))) return;
  throw new LatticeError('REFUSED_FOR_SAFETY', 'This link shows one board and nothing else.');
}

export interface BoardSources {
  boards: BoardFeed;
  devices: Pick<DeviceTable, 'row'>;
  tiles: Pick<Tiles, 'of'>;
  demand: Pick<Demand, 'use'>;
  trends: Pick<Trends, 'load'>;
  settings: SettingsFeed;
  clock: Clock;
}

export function boardRoutes(sources: BoardSources): FastifyPluginAsync {
  const { boards, devices, tiles, demand, trends, settings, clock } = sources;
  async function viewOf(
    { name, pins, units }: Board,
    hasDays = false,
    { user, sees }: Partial<FastifyRequest> = {},
  ): Promise<BoardView> {
    const present = pins.flatMap(({ item, isRemoved }) => (isRemoved ? [] : item));
    const tiled = present.flatMap(({ kind, device }) => (kind === 'tile' ? device : []));
    const [firing, script] = await Promise.all([boards.firing(user?.scope), loadScript(), demand.use()]);
    void trends.load(present.map(({ device }) => device));
    const days = new Map(hasDays ? (await tiles.of(tiled, sees)).map((tile) => [tile.row.id, tile]) : []);
    const now = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() };
    const pinView = (pin: Board['pins'][number]): PinView => {
      const { item } = pin;
      const row = pin.isRemoved ? undefined : devices.row(item.device, now, sees);
      if (row === undefined) return pin;
      if (item.kind === 'tile') return { ...pin, tile: { ...days.get(row.id), row } };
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
    const alerts = firing.flatMap(({ rule, ruleLabel, device, isSilenced, severity }) =>
      tiled.includes(device) ? { rule, ruleLabel, device, isSilenced, severity } : [],
    );
    return { name, units, atMs: now.wallMs, version: script.etag, pins: pins.map(pinView), alerts };
  }

  return async (scope) => {
    scope.get('/api/wall', async ({ headers, query }) => {
      const [board] = await Promise.all([boards.ofLink(String(headers[LINK_HEADER])), settings.refresh()]);
      return viewOf({ ...board, units: board.units ?? settings.current?.units }, checked(wallQuery, query).days);
    });
    scope.get('/api/boards', SCOPE.filter, async (request) => {
      const { id, days } = checked(boardsQuery, request.query);
      const all = visibleBoards(await boards.read(), request.sees);
      const board = all.find((each) => each.id === id);
      return { boards: all, view: board && (await viewOf(board, days, request)) };
    });
  };
}
