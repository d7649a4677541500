import { randomUUID } from 'node:crypto';
import Fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest, LogController } from 'fastify';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { codeOf } from '../../core/base/errors/index.ts';
import { nextTurn } from '../../core/base/structures/index.ts';
import { encodeFrame, SCAN_PATH, scanRequestSchema } from '../../core/clients/store-client/index.ts';
import { quotasOf } from '../../core/net/http/index.ts';
import { runningTrial } from '../../core/site/trial/index.ts';
import { groupRoutes } from '../group/index.ts';
import { scan } from '../scan/index.ts';
import { authenticate } from './auth.ts';
import { BodyBudget } from './body-budget.ts';
import type { StoreAppDeps } from './deps.ts';
import { editRoutes } from './edits.ts';
import { messageFor, sendError, statusOf } from './errors.ts';
import { WriteFastPath } from './fast-path/write-fast-path.ts';
import { maintenanceRoutes } from './maintenance.ts';
import { metricsRoute } from './metrics.ts';
import { normalizeContentType, parametersOf } from './parameters.ts';
import { queryRoutes } from './query.ts';
import { rollupRoute } from './rollups.ts';
import { INFLUXDB_HEADERS, INFLUXDB_VERSION } from './version.ts';
import { watchRoute } from './watch.ts';
import { writeRoutes } from './write.ts';

/** The InfluxDB 1.x HTTP API over an engine. https://docs.influxdata.com/influxdb/v1/tools/api/ */
export function buildStoreApp(deps: StoreAppDeps): FastifyInstance {
  const app = Fastify({
    loggerInstance: deps.log,
    logController: new LogController({ disableRequestLogging: true }),
    bodyLimit: deps.limits.bodyBytesMax,
    genReqId: () => randomUUID(),
    forceCloseConnections: true,
  });
  // Clients send line protocol with any content type (curl says form), so every body is read as bytes.
  app.removeAllContentTypeParsers();
  app.addContentTypeParser('*', { parseAs: 'buffer' }, (_request, body, done) => done(null, body));
  app.addHook('onRequest', async (request, reply) => {
    reply.headers(INFLUXDB_HEADERS).header('request-id', request.id);
    normalizeContentType(request.raw.headers);
  });
  app.setErrorHandler((error, request, reply) => {
    const status = statusOf(error);
    if (status >= 500) request.log.error({ err: error }, 'request failed');
    sendError(reply, status, messageFor(error));
  });
  app.setNotFoundHandler((_request, reply) => sendError(reply, 404, 'not found'));

  // The start time in /health lets the repair job detect that this store has restarted.
  const startedMs = Math.round(deps.clock.wallMs());
  app.get('/ping', (_request, reply) => reply.code(204).send());
  app.get('/health', (_request, reply) =>
    reply.send({
      status: 'pass',
      name: 'lattice-store',
      site: deps.site,
      version: INFLUXDB_VERSION,
      startedMs,
      ...deps.engine.stats(),
      seriesMax: deps.limits.seriesMax,
      queries: deps.running.stats(),
      requestsRefused: quotasOf(app).refusedTotal || undefined,
    }),
  );
  const room = new BodyBudget(quotasOf(app).of('writes', deps.limits.writeQueueBytesMax));
  writeRoutes(app, deps, room);
  queryRoutes(app, deps);
  scanRoute(app, deps);
  maintenanceRoutes(app, deps);
  watchRoute(app, deps);
  rollupRoute(app, deps);
  editRoutes(app, deps);
  metricsRoute(app, deps);
  const fastPath = new WriteFastPath(deps, room);
  // The fast path bypasses the HTTP server, where a trial copy refuses writes.
  if (!runningTrial()) fastPath.attach(app.server);
  app.addHook('preClose', async () => fastPath.close());
  const { shared } = deps;
  if (shared !== undefined) {
    const admit = async (request: FastifyRequest, reply: FastifyReply): Promise<boolean> => {
      const identity = await authenticate(deps.authenticator, request, reply, parametersOf(request));
      if (identity === undefined) return false;
      if (identity.role === 'gateway' || identity.role === 'store') return true;
      sendError(reply, 403, `"${identity.username}" is not a machine account of this site`);
      return false;
    };
    app.register(async (scope) => {
      // Group members need error codes, which InfluxDB's format lacks.
      scope.setErrorHandler((error, _request, reply) =>
        sendError(reply, statusOf(error), messageFor(error), codeOf(error)),
      );
      groupRoutes(scope, shared, admit, () => deps.deferral?.flush());
    });
  }
  return app;
}

/**
 * POST /store/scan: returns a page of one device's numeric readings, or 204 if the client must use /query instead. Users who are restricted
 * to some devices (a scope) are refused.
 */
function scanRoute(app: FastifyInstance, deps: StoreAppDeps): void {
  app.post(SCAN_PATH, { bodyLimit: 16 * 1024 }, async (request, reply) => {
    if ((await authenticate(deps.authenticator, request, reply, parametersOf(request))) === undefined) return reply;
    const asked = tryParseJson(String(request.body), scanRequestSchema);
    if (asked === undefined) return sendError(reply, 400, 'invalid scan request');
    await deps.deferral?.flush();
    // Scan one page per iteration of the event loop, so that a burst of scan requests does not delay writes.
    await nextTurn();
    const page = deps.shared && !asked.isOwn ? await deps.shared.group.scan(asked) : scan(deps.engine, asked);
    if (page === undefined) return reply.code(204).send();
    const { columns, ...header } = page;
    return reply.type('application/octet-stream').send(encodeFrame(header, columns));
  });
}
