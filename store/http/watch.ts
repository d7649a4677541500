import type { FastifyInstance } from 'fastify';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { WATCH_PATH, type WatchRequest, watchRequestSchema } from '../../core/clients/store-client/index.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { type Engine, toTimeNs } from '../engine/index.ts';
import { seriesWithTag } from '../influxql/index.ts';
import { authenticate } from './auth.ts';
import type { StoreAppDeps } from './deps.ts';
import { sendError } from './errors.ts';
import { parametersOf } from './parameters.ts';

const NEWEST_FIRST = { fromNs: -(2n ** 63n), toNs: 2n ** 63n - 1n, descending: true };

/** POST /store/watch: reads or clears the time ranges in which a meter's readings have changed, in this store's own data. */
export function watchRoute(app: FastifyInstance, { engine, authenticator, shared }: StoreAppDeps): void {
  const watch = async (asked: WatchRequest) => {
    const member = asked.action === 'peek' ? await shared?.group.memberFor(asked.tags.device) : undefined;
    // Read the time of the newest reading in the same tick as the `take`, so that no write can come between them.
    const endMs = asked.action === 'take' ? endMsOf(engine, asked) : undefined;
    return { ...(await engine.watch(asked)), member, endMs };
  };
  app.post(WATCH_PATH, async (request, reply) => {
    const identity = await authenticate(authenticator, request, reply, parametersOf(request));
    if (identity === undefined) return reply;
    // Gateways normally log in with the role `store`.
    if (identity.role !== 'gateway' && identity.role !== 'store')
      return sendError(reply, 403, `"${identity.username}" is not a gateway`);
    const asked = tryParseJson(String(request.body), watchRequestSchema);
    if (asked === undefined) return sendError(reply, 400, 'invalid watch request');
    const { database, others } = asked;
    const peeked = others && (await Promise.all(others.map((tags) => watch({ database, tags, action: 'peek' }))));
    return { ...(await watch(asked)), others: peeked };
  });
}

function endMsOf(engine: Engine, { database, tags: { site, device } }: WatchRequest): number | undefined {
  const readings = engine.database(database)?.defaultPolicy?.measurement(MEASUREMENTS.reading);
  if (readings === undefined || device === undefined) return undefined;
  const ends = seriesWithTag(readings.series(), 'device', device).flatMap((series) => {
    const [run] = series.tags.get('site') === site ? readings.runs(series, NEWEST_FIRST) : [];
    return run ? Number(toTimeNs(run.era, run.timesNs[run.to - 1] as number) / 1_000_000n) + 1 : [];
  });
  return ends.length > 0 ? ends.reduce((one, other) => Math.max(one, other)) : undefined;
}
