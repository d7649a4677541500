import Fastify, { type FastifyInstance, type FastifyRequest } from 'fastify';
import type { Registry } from 'prom-client';
import type { Authenticator, Identity, SiteKeyRing } from '../../core/auth/index.ts';
import {
  announceProtocol,
  letReadersIn,
  limitBodies,
  limitBodyNesting,
  metricsPage,
  quotasOf,
} from '../../core/net/http/index.ts';
import { COORDINATION_PATH } from '../../core/operations/coordination.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { GATEWAY, type QueryAnswer } from '../../core/operations/gateway.ts';
import type { DeviceRejections, GatewayStatus, Inquiry, TraceView } from '../../core/protocol/index.ts';
import { auditOperations } from './audit-hooks.ts';
import { type ClusterApi, clusterRoutes } from './cluster.ts';
import { type CoordinationApi, coordinationRoutes } from './coordination/routes.ts';
import { acceptDelegation } from './delegation.ts';
import { type DeliveryApi, deliveryRoutes } from './delivery.ts';
import { fleetRoutes, shadowRoutes } from './desired-state.ts';
import { fillMetrics } from './metrics.ts';
import type { RequestAudit } from './request-audit.ts';
import { router } from './router.ts';
import { applyScopes, type ScopesApi } from './scopes.ts';
import { keepSessions, type SessionState } from './sessions.ts';
import { type MatchingApi, matchingShadowsRoute } from './shadows-matching.ts';
import { admitWebPages } from './web-pages.ts';

/** The services behind the HTTP API. */
export interface ApiOptions extends ClusterApi, CoordinationApi, MatchingApi {
  scopes?: ScopesApi;
  authenticator: Authenticator;
  status: () => Promise<GatewayStatus>;
  /** Must be cheap, since anyone may call it at any rate. */
  health: () => Pick<GatewayStatus, 'id' | 'brokerUp' | 'storeUp' | 'problems'>;
  /** The replicated state, whose versions give clients session guarantees. */
  shared?: SessionState | undefined;
  /** Throws QUERY_INVALID. */
  query?: ((text: string) => QueryAnswer) | undefined;
  fillMetrics?: (registry: Registry) => void;
  delivery?: DeliveryApi;
  trace?: { rejections(inquiry: Inquiry): Promise<DeviceRejections>; trace(inquiry: Inquiry): Promise<TraceView> };
  allowedOrigins?: () => readonly string[] | undefined;
  keys?: SiteKeyRing;
  requestAudit?: RequestAudit;
}

/** Every route but /health needs HTTP Basic. */
export function createApi(options: ApiOptions): FastifyInstance {
  const { query: runQuery, trace, fleet, shadows, delivery, keys } = options;
  // An imported user's name can be longer than the default limit of a path's parameter.
  const routerOptions = { maxParamLength: 256 };
  // Force-closes connections on shutdown, so that a watch client that has stopped reading cannot block it.
  const app = Fastify({ logger: false, bodyLimit: 64 * 1024, forceCloseConnections: true, routerOptions });
  announceProtocol(app);
  const route = router(app);
  const metrics = metricsPage(async (registry) => {
    fillMetrics(registry, await options.status());
    options.fillMetrics?.(registry);
  });

  admitWebPages(app, () => options.allowedOrigins?.() ?? []);
  letReadersIn(app, options.authenticator, GATEWAY.health.path);
  if (keys !== undefined) acceptDelegation(app, keys, options.authenticator);
  auditOperations(app, options);
  applyScopes(app, options.scopes);
  limitBodies(app, ({ identity }) => identity?.username);
  limitBodyNesting(app);
  if (options.shared !== undefined) keepSessions(app, options.shared);
  route(GATEWAY.health, (_input, _request, reply) => {
    const { id, brokerUp, storeUp, problems } = options.health();
    // Returns 200 even if the broker or store is unreachable, since restarting this gateway would not help.
    reply.code(problems?.length ? 503 : 200);
    return { id, ok: brokerUp && storeUp && !problems?.length, brokerUp, storeUp, problems };
  });
  route(GATEWAY.status, async () => {
    const status = await options.status();
    const refusals = [...(status.refusals ?? []), ...quotasOf(app).refusals()];
    return { ...status, refusals: refusals.length > 0 ? refusals : undefined };
  });
  route(GATEWAY.metrics, async (_input, _request, reply) => reply.type(metrics.contentType).send(await metrics.text()));
  if (trace !== undefined) {
    route(DEVICES.rejections, ({ params }, request) => trace.rejections({ ...params, user: userOf(request) }));
    route(DEVICES.trace, ({ params, body }, request) => trace.trace({ ...params, user: userOf(request), trace: body }));
  }
  if (runQuery !== undefined) route(GATEWAY.query, ({ query }) => runQuery(query.q));
  fleetRoutes(app, fleet);
  shadowRoutes(app, shadows, options.device);
  matchingShadowsRoute(app, options);
  if (delivery !== undefined) deliveryRoutes(route, delivery);
  clusterRoutes(route, options);
  void app.register(coordinationRoutes(options), { prefix: COORDINATION_PATH });
  return app;
}

function userOf({ identity }: FastifyRequest): Inquiry['user'] {
  const { username, role } = identity as Identity;
  return { username, role };
}
