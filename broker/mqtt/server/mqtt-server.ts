import { Aedes } from 'aedes';
import type { Logger } from 'pino';
import type { Authenticator, Identity } from '../../../core/auth/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import type { Counters } from '../../counters.ts';
import type { FairIntake, FeedRecorder } from '../../feed/index.ts';
import { staysWhileDraining } from '../../load-balancing/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { WithReceiveTime } from '../../properties/index.ts';
import { type ClientCertificate, forbiddenShares } from '../auth/index.ts';
import { REASON, type StrictStream } from '../validation/index.ts';
import { type ClientStream, createClient } from './aedes-client.ts';
import { type AedesHooks, listenToClients, replaceRouting } from './aedes-hooks.ts';
import type { AedesClient, AedesInternals } from './aedes-types.ts';
import { ConnectHandler } from './connect-handler.ts';
import { type Connection, Connections } from './connection.ts';
import type { DeviceObserver } from './device-observer.ts';
import { Handshake } from './handshake.ts';
import type { HeldConnections } from './held-connections.ts';
import type { Ingress } from './ingress.ts';
import { KeyRotation } from './key-rotation.ts';
import type { MessageRouter } from './message-router.ts';
import type { OfflineSessions } from './offline-sessions.ts';
import { PacketHandlers } from './packet-handlers.ts';
import { type FastPathHandler, type Intercept, PacketPump } from './packet-pump.ts';
import { AedesPersistence } from './persistence.ts';
import { Presence } from './presence.ts';
import { disconnect } from './replies.ts';
import type { Roaming } from './roaming.ts';
import { StoredWills } from './stored-wills.ts';
import { Subscriptions } from './subscriptions.ts';
import { SwitchConnections } from './switch-connections.ts';
import { throttle } from './throttle.ts';
import { ThrottledLog } from './throttled-log.ts';

export interface MqttServerOptions {
  config: BrokerConfig;
  authenticator: Authenticator;
  store: BrokerStore;
  messageRouter: MessageRouter;
  ingress: Ingress;
  recorder: FeedRecorder;
  intake: FairIntake;
  held: HeldConnections;
  observer: DeviceObserver;
  roaming: Roaming;
  isDraining: () => boolean;
  hasAlternative: () => boolean;
  /** The other brokers that clients can use, as an MQTT 5 Server Reference. */
  serverReference: () => string;
  offline: OfflineSessions;
  counters: Counters;
  clock: Clock;
  withReceiveTime: WithReceiveTime;
  log: Logger;
  /** Resolves when the other brokers route by the current subscriptions, or after a timeout. */
  interestSettled: () => Promise<unknown>;
  /** Keeps a filter announced to the other brokers for a while after its last subscriber leaves. */
  linger: (filter: string) => void;
  /** Without it, every packet goes through Aedes. */
  openFastPath?: (connection: Connection, stream: StrictStream) => FastPathHandler;
}

/**
 * Aedes keeps the client table, closes clients and acknowledges slow-path packets. Its message handling is replaced:
 *
 * - authorizePublish, called before PUBACK, persists and routes the message (ingress.ts).
 * - publish handles only `$SYS`, so clients cannot reach Aedes's emitter, duplicate filter or control topics.
 * - Packets arrive in order (packet-pump.ts); handshake.ts and packet-handlers.ts intercept some.
 * - Each session's sender delivers at its client's pace (session-sender.ts).
 */
export class MqttServer {
  readonly #options: MqttServerOptions;
  readonly #aedes: AedesInternals;
  readonly #connections = new Connections();
  readonly #byAccount = new AccountClients();
  /** The packet interceptor and the close listener are shared by all connections. */
  readonly #intercept: Intercept;
  readonly #onClose: (this: ClientStream) => void;
  readonly #presence: Presence;
  readonly #keyRotation: KeyRotation;
  readonly #switches: SwitchConnections;
  #removed: Set<string | undefined> | undefined;
  readonly connectHandler: ConnectHandler;

  constructor(options: MqttServerOptions) {
    this.#options = options;
    const { config, store, messageRouter, log, clock } = options;
    const throttled = new ThrottledLog(log, clock);
    const connections = () =>
      Object.values(this.#aedes.clients).flatMap((client) => (client?.connection as Connection | undefined) ?? []);
    const switches = new SwitchConnections({
      ...options,
      connections,
      discardWill: ({ client }) => this.#presence.discardWill(client),
    });
    this.#switches = switches;
    const { held } = options;
    held.hasAlternative = options.hasAlternative;
    held.connections = connections;
    held.discardWill = ({ client }) => this.#presence.discardWill(client);
    store.onFault = (error) => {
      held.noteFault(error);
      switches.noteFault();
    };
    const connectHandler = new ConnectHandler({
      ...options,
      switches,
      log: throttled,
      claim: (connection, username) => this.#presence.claim(connection, username),
    });
    this.connectHandler = connectHandler;
    options.roaming.onTakenOver = (clientId, connection, error) => this.#presence.takeOver(clientId, connection, error);
    this.#keyRotation = new KeyRotation(options);
    const subscriptions = new Subscriptions({ ...options, switches, log: throttled, keyRotation: this.#keyRotation });
    const handlers = new PacketHandlers({ ...options, switches, subscriptions });
    const persistence = new AedesPersistence(store, this.#connections);
    const wills = new StoredWills(options);
    this.#aedes = new Aedes({
      id: config.id,
      persistence,
      concurrency: 1_000,
      drainTimeout: config.limits.drainTimeoutMs,
    }) as unknown as AedesInternals;
    // Disable Aedes's limit on topic levels, which its option caps at 100. The broker limits topics in bytes instead.
    this.#aedes.maxTopicLevels = Number.POSITIVE_INFINITY;
    this.#presence = new Presence({
      ...options,
      connections: this.#connections,
      throttled,
      wills,
      clientOf: (clientId) => this.#aedes.clients[clientId],
      unregister: (client) => this.#aedes.unregisterClient(client),
      takesWhileStored: ({ identity }) =>
        identity?.role === 'gateway' ? undefined : (topic, qos) => qos === 1 && switches.isCommand(topic),
    });
    const presence = this.#presence;
    const handshake = new Handshake({ ...options, aedes: this.#aedes, connectHandler, wills, presence });
    this.#intercept = (connection, packet, bytes) =>
      packet.cmd === 'connect' ? handshake.run(connection, packet) : handlers.intercept(connection, packet, bytes);
    const byAccount = this.#byAccount;
    this.#onClose = function () {
      const { share, identity } = this.client.connection as Connection;
      if (identity !== undefined) byAccount.delete(identity.username, this.client);
      this.client.close();
      if (share !== undefined) options.intake.close(share);
      presence.detach(this.client);
    };
    const hooks: AedesHooks = {
      ...options,
      aedes: this.#aedes,
      connections: this.#connections,
      presence: this.#presence,
      subscriptions,
      throttled,
    };
    replaceRouting(hooks);
    listenToClients(hooks);
    options.authenticator.directory.onChange((username, isRemoved) => {
      messageRouter.aclChanged();
      for (const client of byAccount.of(username)) this.#closeIfRevoked(client);
      this.#leaveForbiddenShares();
      if (!isRemoved) return;
      this.#discardSessionsOf(username).catch((error: unknown) => options.ingress.noteRefusal(error));
    });
    this.#aedes.on('client', (client) => {
      const { identity, stream, client: own } = this.#connections.get(client);
      if (identity !== undefined && !stream.destroyed) byAccount.add(identity.username, own);
    });
    // Check the credentials again, because they may have been revoked between the login and the client's registration.
    this.#aedes.on('client', (client) => this.#closeIfRevoked(client as unknown as AedesClient));
    this.#aedes.on('client', (client) => this.#keyRotation.noteLogin(this.#connections.of(client)?.identity));
  }

  get connections(): number {
    return this.#aedes.connectedClients;
  }

  isConnected(account: string): boolean {
    return this.#byAccount.of(account).length > 0;
  }

  /** Records the site key of a login that did not use MQTT. */
  noteLogin(identity: Identity): void {
    this.#keyRotation.noteLogin(identity);
  }

  drainableClients(): { close(): void }[] {
    return Object.values(this.#aedes.clients).flatMap((client) => {
      const connection = client && this.#connections.of(client);
      if (connection?.identity === undefined || staysWhileDraining(connection.identity.role)) return [];
      if (this.#switches.staysWhileDraining(connection)) return [];
      return {
        close: () =>
          disconnect(connection, REASON.useAnotherServer, 'The broker is draining.', this.#options.serverReference()),
      };
    });
  }

  switchAddresses(): string[] {
    return this.#switches.addresses();
  }

  /** Disconnects clients so that they use another broker. Those that need no journal writes, such as switches and automations, may stay. */
  evictAll(reason: string): void {
    this.#switches.restrict();
    this.#presence.evictAll(reason, this.#options.serverReference(), (each) => this.#switches.needsNoJournal(each));
  }

  /** Closes a client's connection, if it has one, without publishing its will. */
  evict(clientId: string, reason: string): void {
    const client = this.#aedes.clients[clientId];
    if (client === undefined) return;
    this.#presence.discardWill(client);
    disconnect(this.#connections.get(client), REASON.sessionTakenOver, reason);
  }

  /** Counts both clean and persistent sessions. */
  get subscriptions(): number {
    return this.#options.store.state.index.size + this.#options.messageRouter.clean.size;
  }

  async start(): Promise<void> {
    await this.#aedes.listen();
    this.#keyRotation.start(() => this.#closeRevoked());
    this.#leaveForbiddenShares();
  }

  /** Closes every connection; wills fire. */
  async stop(willReconnect: (address: string, localAddress?: string) => boolean): Promise<void> {
    this.#keyRotation.stop();
    // Acknowledge batched readings first, or their publishers would resend them.
    await new Promise<void>((resolve) => this.#options.store.after(resolve));
    this.#switches.stop(willReconnect);
    await new Promise<void>((resolve) => this.#aedes.close(resolve));
  }

  serve(stream: StrictStream, address: string, certificate?: ClientCertificate): Connection {
    const connection = this.#connections.open(createClient(this.#aedes, stream), stream, address, certificate);
    throttle(connection, this.#options.intake);
    new PacketPump(connection, this.#intercept, this.#options.openFastPath?.(connection, stream)).start();
    stream.on('close', this.#onClose);
    return connection;
  }

  async #discardSessionsOf(username: string): Promise<void> {
    const { store, offline } = this.#options;
    // Accounts that are removed together share one search.
    if (this.#removed) return void this.#removed.add(username);
    const removed = new Set<string | undefined>([username]);
    this.#removed = removed;
    await Promise.resolve();
    this.#removed = undefined;
    // Wait for pending journal writes first, because one of them may create a session for these accounts.
    await new Promise<void>((resolve) => store.after(resolve));
    const owned = [...store.state.sessions.values()].filter((session) => removed.has(session.username));
    for (const { clientId } of owned) offline.discardWill(clientId);
    await Promise.all(owned.map(({ clientId }) => offline.end(clientId)));
  }

  /**
   * Removes sessions from shared subscriptions that they may no longer read, or the group would lose their messages. Closing the
   * client reassigns the messages that it holds.
   */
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

  #closeRevoked(): void {
    for (const client of Object.values(this.#aedes.clients)) if (client) this.#closeIfRevoked(client);
  }

  #closeIfRevoked(client: AedesClient): void {
    const { authenticator, log } = this.#options;
    const { identity, address } = this.#connections.of(client) ?? {};
    if (identity === undefined || authenticator.isCurrent(identity)) return;
    const fields = { username: identity.username, address };
    if (authenticator.isRetired(identity))
      log.warn(fields, 'disconnected a device whose password belongs to a replaced site key: the grace period is over');
    else log.info(fields, 'disconnected a client whose credentials were revoked');
    // Discard a removed device's will, which would recreate its live state.
    if (authenticator.directory.records.get(identity.username)?.isRemoved) this.#presence.discardWill(client);
    disconnect(this.#connections.get(client), REASON.notAuthorized, 'The password or certificate was revoked.');
  }
}

/** The connected clients of each account. Most accounts have one, which needs no set. */
class AccountClients {
  readonly #clients = new Map<string, AedesClient | Set<AedesClient>>();

  of(account: string): AedesClient[] {
    const known = this.#clients.get(account);
    return known instanceof Set ? [...known] : known ? [known] : [];
  }

  add(account: string, client: AedesClient): void {
    const known = this.#clients.get(account);
    if (known instanceof Set) known.add(client);
    else this.#clients.set(account, known ? new Set([known, client]) : client);
  }

  delete(account: string, client: AedesClient): void {
    const known = this.#clients.get(account);
    if (known instanceof Set ? known.delete(client) && known.size === 0 : known === client)
      this.#clients.delete(account);
  }
}
