import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import Fastify, { type FastifyInstance } from 'fastify';
import type { Logger } from 'pino';
import type { Authenticator } from '../../../core/auth/index.ts';
import { ADMIN_USERNAME } from '../../../core/auth/index.ts';
import { ERROR_CODES } from '../../../core/base/errors/index.ts';
import { listenError } from '../../../core/base/process/index.ts';
import { letReadersIn, metricsPage } from '../../../core/net/http/index.ts';
import { secureApp, type TlsConfig } from '../../../core/net/tls/index.ts';
import type { BrokerHealth } from '../../../core/protocol/index.ts';
import { parseMeshTopic } from '../../../core/protocol/index.ts';
import type { Retained } from '../../persistence/state/index.ts';
import { encodeRecord } from '../../persistence/state/index.ts';
import { fillMetrics, type StampMetrics } from './metrics.ts';

interface MetricsConfig {
  host: string;
  /** 0 picks a free port. */
  port: number;
}

export interface MetricsServerOptions {
  config: MetricsConfig;
  tls?: TlsConfig | undefined;
  log: Logger;
  authenticator: Authenticator;
  /** Called for each scrape. */
  health: () => BrokerHealth;
  stamps: StampMetrics;
  retained: () => Iterable<Retained>;
  /** Serves unauthenticated requests, so it must be cheap. */
  alive: () => { id: string; isDraining: boolean; journalFault?: string | undefined };
}

/** Serves /metrics for Prometheus, behind HTTP Basic authentication, and /health, which is open. */
export class MetricsServer {
  readonly #options: MetricsServerOptions;
  readonly #app: FastifyInstance = Fastify({ logger: false, bodyLimit: 1_024, forceCloseConnections: true });

  constructor(options: MetricsServerOptions) {
    this.#options = options;
    const { authenticator, health, stamps, alive } = options;
    const metrics = metricsPage((registry) => fillMetrics(registry, health(), stamps));
    letReadersIn(this.#app, authenticator, '/health');
    this.#app.get('/health', (_request, reply) => {
      const { id, isDraining, journalFault } = alive();
      if (journalFault !== undefined) reply.code(503);
      return { id, ok: !isDraining && journalFault === undefined, isDraining, journalFault };
    });
    retainedRoute(this.#app, options.retained);
    this.#app.get('/metrics', async (_request, reply) => reply.type(metrics.contentType).send(await metrics.text()));
  }

  get port(): number | undefined {
    return (this.#app.server.address() as AddressInfo | null)?.port;
  }

  /** Throws PORT_TAKEN. */
  async start(): Promise<void> {
    const { host, port } = this.#options.config;
    secureApp(this.#app, this.#options.tls, this.#options.log);
    try {
      await this.#app.listen({ host, port });
    } catch (error) {
      throw listenError(error, host, port);
    }
  }

  /** Idempotent; also safe before start(). */
  async stop(): Promise<void> {
    await this.#app.close();
  }
}

/** GET /retained, for backups: one Base64 journal record per line. It bypasses ACLs, so it needs the site key's account. */
function retainedRoute(app: FastifyInstance, entries: () => Iterable<Retained>): void {
  app.get('/retained', ({ identity }, reply) => {
    if (identity?.username !== ADMIN_USERNAME || identity.role !== 'operator') {
      return reply.code(403).send({ code: 'TOPIC_FORBIDDEN', ...ERROR_CODES.TOPIC_FORBIDDEN });
    }
    const lines = Readable.from([...entries()])
      .filter(isBackedUp)
      .map((entry: Retained) => `${encodeRecord({ ...entry, kind: 'retained' }).toString('base64')}\n`);
    return reply.type('text/plain').send(lines);
  });
}

/** Omits tombstones, `$SYS` and health messages. */
function isBackedUp({ topic, payload }: Retained): boolean {
  return payload.length > 0 && !topic.startsWith('$SYS/') && parseMeshTopic(topic)?.kind !== 'health';
}
