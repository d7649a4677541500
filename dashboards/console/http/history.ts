import type { FastifyPluginAsync } from 'fastify';
import { z } from 'zod';
import { codeOf, type ErrorCode, LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { readResponse } from '../../../core/clients/gateway-client/index.ts';
import { type Cost, unitFactor } from '../../../core/history/costs/prices.ts';
import { readEvents } from '../../../core/history/index.ts';
import { ALERTS, type MetricAlerts } from '../../../core/operations/alerts.ts';
import { EXPORT } from '../../../core/operations/export.ts';
import { isFieldName, isMeshName } from '../../../core/protocol/index.ts';
import type { GatewayClient } from '../feed/gateways.ts';
import type { SiteFeed } from '../feed/sites.ts';
import { bucketMsOf, type StoreReader } from '../feed/store.ts';
import type { Consumption, History } from '../model/history.ts';
import { checked } from './checked.ts';
import { SCOPE } from './scopes.ts';

/** The latest time that a query may name: stores count time in 64-bit nanoseconds, which end in the year 2262. */
const HISTORY_MS_MAX = 9e12;
/** Consumption over a longer range is computed from hourly summaries, since reading every value would take seconds. */
const EXACT_MS_MAX = 70 * 86_400_000;
const PERIODS_MAX = 2_000;
const OTHER_UNIT = 'The unit has changed, so earlier readings are left out. A download has them.';

export const siteQuery = z.object({
  site: z
    .string()
    .refine(isMeshName, 'not a valid site name')
    .optional()
    .describe("At a hub, a connected site. Default: the hub's own."),
});
export const metricQuery = siteQuery.extend({
  device: z.string().refine(isMeshName, 'not a valid device name'),
  metric: z.string().refine(isFieldName, 'not a valid metric name'),
});
const rangeQuery = metricQuery.extend({
  sinceMs: z.coerce.number().int().min(1_000).max(HISTORY_MS_MAX).default(900_000),
  fromMs: z.coerce.number().int().min(0).max(HISTORY_MS_MAX).optional(),
  toMs: z.coerce.number().int().min(0).max(HISTORY_MS_MAX).optional(),
});
export const historyQuery = rangeQuery.extend({
  points: z.coerce.number().int().min(10).max(2_000).default(300),
  values: z.enum(['numbers', 'text']).default('numbers').describe('With `text`, the response has `texts`.'),
});
export const consumptionQuery = rangeQuery.extend({
  every: z.enum(['5m', '1h', '1d', '1mo']).default('1d'),
  cost: z.stringbool().optional(),
  clip: z.stringbool().optional().describe('Cuts the first and last period at the ends of the range.'),
  count: z.coerce
    .number()
    .int()
    .min(1)
    .max(PERIODS_MAX)
    .optional()
    .describe('Only this many periods, up to the end of the range.'),
});

interface HistoryOptions {
  site: string;
  sites: Pick<SiteFeed, 'read'>;
  store: StoreReader;
  gateways: Pick<GatewayClient, 'open' | 'read'>;
  clock: Clock;
}

/** The data of charts. Each route returns one metric of one device and nothing else. */
export function historyRoutes({ site: own, sites, store, gateways, clock }: HistoryOptions): FastifyPluginAsync {
  const rangeOf = ({ site = own, device, metric, sinceMs, ...range }: z.output<typeof rangeQuery>) => {
    const { toMs = Math.floor(clock.wallMs()), fromMs = Math.max(0, toMs - sinceMs) } = range;
    if (fromMs >= toMs) throw new LatticeError('USAGE', 'fromMs must be before toMs.');
    return { site, device, metric, fromMs, toMs };
  };
  /** Looks up a metric's change of unit at a connected site. It passes no scope, since the route has already checked the user's. */
  const unitChangeOf = async ({ site = own, device, metric }: z.output<typeof metricQuery>) => {
    if (site === own) return undefined;
    return sites.read(site, undefined).then(
      (found) => found.unitChangeOf(device, metric),
      (error: unknown) => (codeOf(error) === 'SITE_NOT_FOUND' ? undefined : Promise.reject(error)),
    );
  };
  return async (app) => {
    app.get('/api/history', SCOPE.device, async (request): Promise<History> => {
      const query = checked(historyQuery, request.query);
      const range = rangeOf(query);
      const bucketMs = bucketMsOf(range.toMs - range.fromMs, query.points);
      const earliestMs = (await unitChangeOf(query))?.others.findLast(({ fromMs }) => fromMs <= range.toMs)?.toMs;
      const history = await store.history({ ...range, earliestMs }, bucketMs, query.values === 'text');
      if ((earliestMs ?? 0) > range.fromMs) history.warnings = [...(history.warnings ?? []), OTHER_UNIT];
      return { device: query.device, metric: query.metric, bucketMs, ...history };
    });
    app.get('/api/history/alerts', SCOPE.device, async (request) => {
      const query = checked(metricQuery, request.query);
      // A connected site has no limits or firings to show here, since its rules stay at that site.
      if (query.site) return { thresholds: [], firings: [] } satisfies MetricAlerts;
      return gateways.read(ALERTS.ofMetric, { query }, request.user?.scope);
    });
    app.get('/api/history/consumption', SCOPE.device, async (request, reply): Promise<Consumption> => {
      const query = checked(consumptionQuery, request.query);
      const { device, metric, fromMs, toMs } = rangeOf(query);
      const [from, to] = [fromMs, toMs].map((timeMs) => new Date(timeMs).toISOString());
      const approximate = toMs - fromMs > EXACT_MS_MAX || undefined;
      const { every, clip, count } = query;
      const span = { from, to, every, clip, last: count === undefined ? undefined : { count, every } };
      const body = { device: [device], metric: [metric], ...span, counter: true, approximate };
      const closed = new AbortController();
      reply.raw.once('close', () => closed.abort());
      const change = await unitChangeOf(query);
      const response = await gateways.open(
        EXPORT.readings,
        { body: { ...body, site: query.site, cost: request.user ? query.cost : undefined }, signal: closed.signal },
        request.user?.scope,
      );
      if (!response.ok) await readResponse(response);
      const found: Consumption = { timeZone: 'UTC', periods: [] };
      const costs: Cost[] = [];
      for await (const event of readEvents(response)) {
        if (event.type === 'start') found.timeZone = event.timeZone;
        if (event.type === 'end' && event.warnings.length > 0)
          found.warnings = [...(found.warnings ?? []), ...event.warnings];
        // USAGE means that nothing is stored yet. Its text lists other devices, so it must not be passed on.
        if (event.type === 'error' && event.code !== 'USAGE')
          throw new LatticeError(event.code as ErrorCode, event.detail);
        for (const row of event.type === 'rows' ? event.rows : []) {
          const [timeMs, ofDevice, ofMetric, , , , , amount, unit, note, imported, exported, , ...cost] = row;
          if (ofDevice !== device || ofMetric !== metric) continue;
          if (change && unit !== change.unit) {
            found.warnings = [OTHER_UNIT];
            continue;
          }
          costs.push(cost as Cost);
          if (String(note).includes('no-price') && ['kWh', 'L'].some((per) => unitFactor(String(unit), per)))
            found.lacksPrice = true;
          const period = [
            timeMs,
            amount === null ? null : Number(amount),
            String(note).replace(/ ?no-price/, ''),
          ] as const;
          found.periods.push(typeof imported === 'number' ? [...period, imported, Number(exported)] : [...period]);
        }
        if (found.periods.length > PERIODS_MAX)
          throw new LatticeError('USAGE', `The range has over ${PERIODS_MAX} periods.`);
      }
      return costs.some(([, currency]) => currency) ? { ...found, costs } : found;
    });
  };
}
