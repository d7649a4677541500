import type { AddressInfo } from 'node:net';
import Fastify, { type FastifyInstance } from 'fastify';
import type { Logger } from 'pino';
import type { Authenticator } from '../../../core/auth/index.ts';
import { letReadersIn, metricsPage } from '../../../core/net/http/index.ts';
import { listenError } from '../../../core/process/index.ts';
import type { BrokerHealth } from '../../../core/protocol/index.ts';
import { secureApp, type TlsConfig } from '../../../core/tls/index.ts';
import type { Retained } from '../../persistence/state/index.ts';
import { fillMetrics, type StampMetrics } from './metrics.ts';
import { retainedRoute } from './retained.ts';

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
