import type { FastifyInstance } from 'fastify';
import type { Registry } from 'prom-client';
import { metricsNamed, metricsPage } from '../../core/net/http/index.ts';
import type { EngineStats } from '../engine/index.ts';
import type { QueryStats } from '../influxql/index.ts';
import { authenticate } from './auth.ts';
import type { StoreAppDeps } from './deps.ts';
import { parametersOf } from './parameters.ts';

/** GET /metrics, for every account that may query. A member of a group reports only on itself. */
export function metricsRoute(app: FastifyInstance, { engine, authenticator, running }: StoreAppDeps): void {
  const page = metricsPage((registry) => fillMetrics(registry, engine.stats(), running.stats()));
  app.get('/metrics', async (request, reply) => {
    if ((await authenticate(authenticator, request, reply, parametersOf(request))) === undefined) return reply;
    return reply.type(page.contentType).send(await page.text());
  });
}

export function fillMetrics(registry: Registry, stats: EngineStats, queries: QueryStats): void {
  const { gauge, counter } = metricsNamed(registry, 'lattice_store');
  gauge('databases', 'Databases.', stats.databases);
  gauge('measurements', 'Measurements, counted once per retention policy.', stats.measurements);
  gauge('series', 'Series, counted once per retention policy.', stats.series);
  gauge('disk_bytes', 'Size of the data files, log and catalogue.', stats.bytes);
  gauge('chunk_bytes', 'Size of the data files.', stats.chunkBytes);
  gauge('head_bytes', 'Memory used by points that are not in a data file yet.', stats.headBytes);
  gauge('cache_bytes', 'Memory used by the chunk cache.', stats.cacheBytes);
  gauge('damaged_parts', 'Unreadable chunks and log sections found since the start.', stats.damaged);
  gauge('queries_running', 'Queries in progress.', queries.running);
  gauge('query_memory_bytes', 'Estimated memory of the queries in progress.', queries.heldBytes);
  counter(
    'queries_refused',
    'Queries ended by a memory, row or time limit, or because the client stalled.',
    queries.refused,
  );
  counter('queries_queued', 'Statements that waited for the memory of other queries.', queries.queued);
  counter('points_written', 'Points written.', stats.pointsWritten);
  counter('points_dropped', 'Points rejected, including malformed lines.', stats.pointsDropped);
  counter('points_quarantined', 'Points rejected because of a series limit.', stats.pointsQuarantined);
  counter('commits', 'Log syncs. Concurrent writes share one.', stats.commits);
  counter('writes_fenced', 'Writes rejected for a stale fencing token.', stats.fenced);
}
