import type { Logger } from 'pino';
import { codeOf, type LatticeError, messageOf } from '../../../core/errors/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { Cluster } from '../../federation/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import { type ClaimRequest, Claims, Mover } from '../../session-migration/index.ts';
import type { MessageRouter } from './message-router.ts';
import { MovedSessions } from './moved-sessions.ts';
import type { OfflineSessions } from './offline-sessions.ts';

export interface RoamingOptions {
  cluster: Cluster;
  incarnation: () => string;
  store: BrokerStore;
  messageRouter: MessageRouter;
  offline: OfflineSessions;
  clock: Clock;
  log: Logger;
  claimTimeoutMs: number;
  transferTimeoutMs: number;
}

/** How long a transfer waits for the other brokers to apply the session's subscriptions. */
const SETTLE_TIMEOUT_MS = 2_000;

/** Keeps one connection per client id across the mesh, and migrates the session to it. */
export class Roaming {
  readonly #claims: Claims;
  readonly #mover: Mover;
  /** Called to close a connection whose client id was claimed at another broker. */
  onTakenOver: (clientId: string, connection: number, error: LatticeError) => void = () => {};

  constructor(options: RoamingOptions) {
    const { cluster, incarnation, store, messageRouter, clock, log, claimTimeoutMs, transferTimeoutMs } = options;
    const isConnected = messageRouter.isConnected.bind(messageRouter);
    const sessions = new MovedSessions({
      brokerId: cluster.brokerId,
      incarnation,
      store,
      isConnected,
      offline: options.offline,
    });
    this.#mover = new Mover({
      cluster,
      clock,
      log,
      store: sessions,
      isCurrent: (clientId, stampMs, broker) => {
        const isCurrent = this.#claims.isCurrent(clientId, stampMs, broker);
        if (isCurrent) options.offline.resumedElsewhere(clientId);
        return isCurrent;
      },
      timeoutMs: transferTimeoutMs,
      settleTimeoutMs: SETTLE_TIMEOUT_MS,
    });
    this.#claims = new Claims({
      cluster,
      clock,
      hlc: store.hlc,
      timeoutMs: claimTimeoutMs,
      sessionOf: (clientId) => {
        const session = store.state.sessions.get(clientId);
        // Report no session if its expiry interval is 0, because it ends with its connection.
        return session?.expiry?.intervalS === 0 ? undefined : session;
      },
      close: (clientId, connection, error) => {
        this.#mover.abort(clientId);
        this.onTakenOver(clientId, connection, error);
      },
      end: (clientId) => {
        this.#mover.abort(clientId);
        options.offline.end(clientId).then(
          () =>
            log.info({ clientId }, 'persistent session discarded; its client started a new session on another broker'),
          (error: unknown) => {
            log.warn(
              { code: codeOf(error), clientId, error: messageOf(error) },
              'failed to discard a persistent session',
            );
          },
        );
      },
      fetch: (clientId, from) => this.fetch(clientId, from),
    });
  }

  /**
   * Resolves, once the client may connect, with the other brokers that hold a session for it. Throws CLIENT_ID_TAKEN or
   * SESSION_TAKEN_OVER.
   */
  claim(request: ClaimRequest): Promise<string[]> {
    // Abort any session migration for an older connection, which would continue under an obsolete claim.
    this.#mover.abort(request.clientId);
    return this.#claims.claim(request);
  }

  /** Migrates the client's session here from the brokers in `holders`. Resolves once delivery may start. */
  async take(clientId: string, holders: readonly string[]): Promise<void> {
    const stampMs = this.#claims.stampOf(clientId);
    if (stampMs !== undefined) await this.#mover.take(clientId, stampMs, holders);
  }

  /** Fetches any remaining session state from `from` in the background. */
  fetch(clientId: string, from: string): void {
    const stampMs = this.#claims.stampOf(clientId);
    if (stampMs !== undefined) this.#mover.fetch(clientId, stampMs, from);
  }

  /** Call when a connection ends. Idempotent, and safe without a claim. */
  gone(clientId: string, connection: number): void {
    this.#claims.gone(clientId, connection);
  }

  stop(): void {
    this.#claims.stop();
    this.#mover.stop();
  }
}
