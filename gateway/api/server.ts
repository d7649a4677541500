import Fastify, { type FastifyInstance } from 'fastify';
import type { Registry } from 'prom-client';
import type { Authenticator, SiteKeyRing } from '../../core/auth/index.ts';
import { letReadersIn, limitBodyNesting, metricsPage } from '../../core/net/http/index.ts';
import type { AgreementStatus, GatewayStatus } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';
import type { AlertService } from '../alerts/index.ts';
import type { AuditAuthor } from '../cluster/audit-log/index.ts';
import type { Agreement } from '../cluster/bootstrap/index.ts';
import { COORDINATION_PATH } from '../cluster/coordination/drivers/http/index.ts';
import type { Artifacts } from '../devices/artifacts/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import type { Rollouts } from '../devices/rollouts/index.ts';
import { alertRoutes } from './alerts.ts';
import { artifactRoutes } from './artifacts.ts';
import { coordinationRoutes } from './coordination/index.ts';
import { type DeadLettersApi, deadLetterRoutes } from './dead-letters.ts';
import { acceptDelegation } from './delegation.ts';
import { type Fleet, fleetRoutes } from './fleet.ts';
import { type GapsApi, gapRoutes } from './gaps.ts';
import { type JobsApi, jobsRoutes } from './jobs.ts';
import { fillMetrics } from './metrics.ts';
import { type QueryAnswerer, queryRoutes } from './query.ts';
import { rolloutRoutes } from './rollouts.ts';
import { keepSessions, type SessionState } from './sessions.ts';
import { type ShadowsApi, shadowRoutes } from './shadows.ts';
import { type ShardsApi, shardsRoutes } from './shards.ts';
import { type TimeService, timeRoutes } from './time.ts';
import { type TraceApi, traceRoutes } from './trace.ts';

export interface ApiOptions {
  authenticator: Authenticator;
  status: () => Promise<GatewayStatus>;
  /** What anybody may ask at any rate, so it must cost next to nothing. */
  health: () => Pick<GatewayStatus, 'id' | 'brokerUp' | 'storeUp' | 'problems'>;
  devices: () => Iterable<DeviceEntry>;
  device: (site: string, device: string) => DeviceEntry | undefined;
  /** Of an entry's last reading, where this gateway knows it. */
  timestampOf?: (entry: DeviceEntry) => number | undefined;
  /** The state that the gateways share, whose versions clients get and hand back. */
  shared?: SessionState | undefined;
  /** Answers a question about the whole fleet. Throws QUERY_INVALID. */
  query?: QueryAnswerer | undefined;
  /** How this gateway agrees with the others; undefined when it takes no part. */
  agreement: Agreement | undefined;
  /** In whose name this gateway enters in the ledger what programs have it do. */
  author?: AuditAuthor | undefined;
  /** Adds to how the gateways agree who of them seems to be there. */
  seen?: (status: AgreementStatus) => AgreementStatus;
  clock: Clock;
  /** Puts more into the page for Prometheus. */
  fillMetrics?: (registry: Registry) => void;
  /** What devices of this and other sites are to do; left out where this gateway takes part in no agreement. */
  fleet?: Fleet | undefined;
  /** Left out where this gateway takes part in no agreement. */
  shadows?: ShadowsApi | undefined;
  /** Left out where this gateway takes no part in the time of the mesh. */
  time?: TimeService | undefined;
  /** Left out where shards never move. */
  shards?: ShardsApi | undefined;
  deadLetters?: DeadLettersApi;
  gaps?: GapsApi;
  alerts?: AlertService | undefined;
  trace?: TraceApi;
  /** Left out where this gateway takes part in no agreement. */
  jobs?: JobsApi | undefined;
  /** Left out where the gateways have no connections of their own. */
  artifacts?: Artifacts | undefined;
  /** For the signatures of releases after a rotation. */
  keys?: SiteKeyRing;
  /** As `artifacts`. */
  rollouts?: Rollouts | undefined;
}

/** Devices told at once. */
const DEVICES_MAX = 1_000;

/**
 * The gateway's HTTP API. /health is open; everything else wants HTTP Basic, and answers 401 without, or 429 with
 * Retry-After when there were too many wrong tries.
 */
export function createApi(options: ApiOptions): FastifyInstance {
  // A watcher that does not read must not keep a gateway from stopping.
  const app = Fastify({ logger: false, bodyLimit: 64 * 1024, forceCloseConnections: true });
  const metrics = metricsPage(async (registry) => {
    fillMetrics(registry, await options.status());
    options.fillMetrics?.(registry);
  });

  letReadersIn(app, options.authenticator, '/health');
  if (options.keys !== undefined) acceptDelegation(app, { ...options, config: options.keys });
  limitBodyNesting(app);
  app.get('/health', (_request, reply) => {
    const { id, brokerUp, storeUp, problems } = options.health();
    // An unreachable broker or store is no reason to restart this gateway.
    reply.code(problems?.length ? 503 : 200);
    return { id, ok: brokerUp && storeUp && !problems?.length, brokerUp, storeUp, problems };
  });
  if (options.shared !== undefined) keepSessions(app, options.shared);
  app.get('/status', () => options.status());
  app.get<{ Querystring: { all?: string } }>('/devices', ({ query }) =>
    query.all === 'true'
      ? Array.from(options.devices(), (entry) => ({ ...entry, tsMs: options.timestampOf?.(entry) }))
      : [...options.devices()].slice(0, DEVICES_MAX),
  );
  app.get<{ Params: { site: string; device: string } }>('/devices/:site/:device', async (request, reply) => {
    const { site, device } = request.params;
    const entry = options.device(site, device);
    return (
      entry ?? reply.code(404).send({ code: 'NOT_FOUND', what: `Device ${site}/${device} not found on this gateway.` })
    );
  });
  if (options.fleet !== undefined) void app.register(fleetRoutes(options.fleet), { prefix: '/v1/fleet' });
  if (options.shadows !== undefined) {
    void app.register(shadowRoutes(options.shadows), { prefix: '/devices/:site/:device/shadow' });
  }
  if (options.trace !== undefined) void app.register(traceRoutes(options.trace), { prefix: '/devices/:site/:device' });
  void app.register(alertRoutes(options.alerts), { prefix: '/alerts' });
  void app.register(timeRoutes(options.time), { prefix: '/time' });
  void app.register(shardsRoutes(options.shards), { prefix: '/shards' });
  if (options.deadLetters !== undefined) {
    void app.register(deadLetterRoutes(options.deadLetters), { prefix: '/dead-letters' });
  }
  if (options.gaps !== undefined) void app.register(gapRoutes(options.gaps), { prefix: '/gaps' });
  if (options.artifacts !== undefined) {
    void app.register(artifactRoutes(options.artifacts, options.rollouts, options.keys), { prefix: '/artifacts' });
  }
  if (options.rollouts !== undefined) {
    void app.register(rolloutRoutes(options.rollouts), { prefix: '/rollouts' });
  }
  if (options.jobs !== undefined) void app.register(jobsRoutes(options.jobs), { prefix: '/jobs' });
  if (options.query !== undefined) void app.register(queryRoutes(options.query), { prefix: '/query' });
  app.get('/metrics', async (_request, reply) => reply.type(metrics.contentType).send(await metrics.text()));
  void app.register(coordinationRoutes(options), { prefix: COORDINATION_PATH });
  return app;
}
