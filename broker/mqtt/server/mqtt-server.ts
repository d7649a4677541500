import { Aedes } from 'aedes';
import type { Logger } from 'pino';
import type { Authenticator } from '../../../core/auth/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import type { Counters } from '../../counters.ts';
import { staysWhileDraining } from '../../load-balancing/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import { forbiddenShares } from '../auth/index.ts';
import type { StrictStream } from '../validation/index.ts';
import { type AedesHooks, listenToClients, replaceRouting } from './aedes-hooks.ts';
import type { AedesClient, AedesInside } from './aedes-types.ts';
import { ConnectHandler } from './connect-handler.ts';
import { type Connection, Connections } from './connection.ts';
import type { Ingress } from './ingress.ts';
import { LivePersistence } from './live-persistence.ts';
import type { MessageRouter } from './message-router.ts';
import { Presence } from './presence.ts';
import type { Roaming } from './roaming.ts';
import { Subscriptions } from './subscriptions.ts';
import { ThrottledLog } from './throttled-log.ts';

/** Takes packets of a connection before Aedes does. It is told when Aedes has finished with one of those that it left. */
export interface FastPathHandler {
  slowDone(): void;
  /** Called for packets that were taken, so that the connection counts as alive. */
  onTaken: () => void;
}

export interface MqttServerOptions {
  config: BrokerConfig;
  authenticator: Authenticator;
  store: BrokerStore;
  messageRouter: MessageRouter;
  ingress: Ingress;
  roaming: Roaming;
  isDraining: () => boolean;
  counters: Counters;
  clock: Clock;
  log: Logger;
  /** Resolves when the other brokers send what the clients of this one have subscribed to by now, or after a while. */
  interestSettled: () => Promise<unknown>;
  /** Puts a lane in front of Aedes; none when left out. */
  openFastPath?: (connection: Connection, stream: StrictStream) => FastPathHandler;
}

/**
 * Aedes serves the protocol: parsing, CONNECT, keep-alive, acknowledgements. What it would do with a message is replaced:
 *
 * - authorizePublish, which it calls before PUBACK, makes the message durable and routes it (ingress.ts).
 * - publish, subscribe and unsubscribe of the broker do nothing more than `$SYS`, so that its emitter, its duplicate filter
 *   and its control topics (`$SYS/+/new/clients`) are out of reach of clients.
 * - couriers deliver (session-sender.ts), each at the pace of its client.
 */
export class MqttServer {
  readonly #options: MqttServerOptions;
  readonly #aedes: AedesInside;
  readonly #connections = new Connections();
  readonly #connectHandler: ConnectHandler;
  readonly #subscriptions: Subscriptions;
  readonly #presence: Presence;

  constructor(options: MqttServerOptions) {
    this.#options = options;
    const { config, store, messageRouter, counters, log, clock } = options;
    const throttled = new ThrottledLog(log, clock);
    const shared = { config, store, counters, log: throttled };
    this.#connectHandler = new ConnectHandler({
      ...shared,
      authenticator: options.authenticator,
      isDraining: options.isDraining,
      claim: (connection, username) => this.#presence.claim(connection, username),
    });
    options.roaming.onTakenOver = (clientId, connection, error) => this.#presence.takeOver(clientId, connection, error);
    this.#subscriptions = new Subscriptions({ ...shared, messageRouter });
    const persistence = new LivePersistence({
      store,
      log,
      connections: this.#connections,
      wasPresent: (clientId) => this.#connectHandler.wasPresent(clientId),
      wasGranted: (client, filter) => this.#subscriptions.wasGranted(this.#connections.get(client), filter),
    });
    this.#aedes = new Aedes({
      id: config.id,
      persistence,
      concurrency: 1_000,
      connectTimeout: config.limits.connectTimeoutMs,
      drainTimeout: config.limits.drainTimeoutMs,
      maxClientsIdLength: 65_535,
      queueLimit: 1_000,
    }) as unknown as AedesInside;
    // A client id such as `constructor` must not find an inherited property (GHSA-52qw-whmv-87c5).
    this.#aedes.clients = Object.create(null);
    this.#presence = new Presence({
      ...options,
      connections: this.#connections,
      unregister: (client) => this.#aedes.unregisterClient(client),
    });
    const hooks: AedesHooks = {
      ...options,
      aedes: this.#aedes,
      connections: this.#connections,
      connectHandler: this.#connectHandler,
      presence: this.#presence,
      subscriptions: this.#subscriptions,
      throttled,
    };
    replaceRouting(hooks);
    listenToClients(hooks);
    options.authenticator.directory.onChange((username, isRemoved) => {
      messageRouter.aclChanged();
      for (const client of Object.values(this.#aedes.clients)) if (client) this.#closeIfRevoked(client);
      this.#leaveForbiddenShares();
      if (!isRemoved) return;
      this.#discardSessionsOf(username).catch((error: unknown) => options.ingress.noteRefusal(error));
    });
    // The password may have been revoked between its check and the client's registration.
    this.#aedes.on('client', (client) => this.#closeIfRevoked(client as unknown as AedesClient));
  }

  get connections(): number {
    return this.#aedes.connectedClients;
  }

  /** The connected clients that have to go when the broker drains. */
  leavers(): AedesClient[] {
    return Object.values(this.#aedes.clients).filter((client) => {
      const identity = client && this.#connections.of(client)?.identity;
      return identity !== undefined && !staysWhileDraining(identity.role);
    }) as AedesClient[];
  }

  /** Subscriptions of clean and of kept sessions. */
  get subscriptions(): number {
    return this.#options.store.state.index.size + this.#options.messageRouter.clean.size;
  }

  async start(): Promise<void> {
    await this.#aedes.listen();
    this.#leaveForbiddenShares();
  }

  /** Closes every connection; wills fire. */
  async stop(): Promise<void> {
    await new Promise<void>((resolve) => this.#aedes.close(resolve));
  }

  /** Serves MQTT on a stream. */
  serve(stream: StrictStream, address: string): void {
    const client = this.#aedes.handle(stream);
    const connection = this.#connections.open(client, stream, address);
    this.#subscriptions.watch(connection);
    const fastPath = this.#options.openFastPath?.(connection, stream);
    if (fastPath !== undefined) watchPackets(client, fastPath);
    stream.once('close', () => this.#presence.detach(client));
  }

  /** Durably discards an account's persistent sessions here, queues included. */
  async #discardSessionsOf(username: string): Promise<void> {
    const { store } = this.#options;
    // A session may still be on its way into the journal.
    await new Promise<void>((resolve) => store.after(resolve));
    const owned = [...store.state.sessions.values()].filter((session) => session.username === username);
    await Promise.all(owned.map(({ clientId }) => store.commit({ kind: 'end', clientId })));
  }

  /** Ends sessions whose client has been away for too long. */
  async expireSessions(): Promise<void> {
    const { store, messageRouter, clock, config, log } = this.#options;
    const deadlineMs = clock.monotonicMs() - config.limits.sessionExpiryMs;
    for (const session of [...store.state.sessions.values()]) {
      const { clientId, awaySinceMs } = session;
      if (awaySinceMs === undefined || awaySinceMs > deadlineMs || messageRouter.isConnected(session)) continue;
      log.info({ clientId }, 'persistent session expired');
      await store.commit({ kind: 'end', clientId });
    }
  }

  /** A member that may not read would swallow its share of the group's messages. Closing it reassigns those it holds. */
  #leaveForbiddenShares(): void {
    const { store, ingress } = this.#options;
    const { shares, sessions } = store.state;
    const members = [...shares.filters()].flatMap((filter) => shares.get(filter)?.members ?? []);
    for (const session of new Set(members.map(({ subscriber }) => subscriber))) {
      const { clientId } = session;
      const filters = forbiddenShares(session);
      if (filters.length === 0) continue;
      this.#aedes.clients[clientId]?.close();
      if (!sessions.has(clientId)) continue;
      store.commit({ kind: 'unsubscribe', clientId, filters }).catch((error: unknown) => ingress.noteRefusal(error));
    }
  }

  #closeIfRevoked(client: AedesClient): void {
    const { authenticator, log } = this.#options;
    const { identity, address } = this.#connections.of(client) ?? {};
    if (identity === undefined || authenticator.isCurrent(identity)) return;
    log.info({ username: identity.username, address }, 'disconnected a client whose password was revoked');
    // A removed device's will would recreate its live state.
    if (authenticator.directory.records.get(identity.username)?.isRemoved) this.#presence.discardWill(client);
    client.close();
  }
}

/** Aedes calls _nextBatch back for each packet that it has finished, and once more when it has resumed. */
function watchPackets(client: AedesClient, fastPath: FastPathHandler): void {
  const nextBatch = client._nextBatch;
  client._nextBatch = (error) => {
    fastPath.slowDone();
    nextBatch(error);
  };
  client.resume = () => {
    client._paused = false;
    nextBatch();
  };
  fastPath.onTaken = () => {
    if (client._keepaliveInterval > 0) client._keepaliveTimer?.refresh();
  };
}
