import type { Authenticator, Identity } from '../../../core/auth/index.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { findingOf } from '../../../core/protocol/wording/problem-text.ts';
import type { BrokerConfig } from '../../config/config.ts';
import type { Counters } from '../../counters.ts';
import { staysWhileDraining } from '../../load-balancing/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { BrokerRecord, Session } from '../../persistence/state/index.ts';
import { clientIdOf, sessionKey } from '../../persistence/state/index.ts';
import { ClientAuthenticator, connackCodeOf, looksLikeBridge, Permissions, topicFault } from '../auth/index.ts';
import type { Connection } from './connection.ts';
import type { DeviceObserver } from './device-observer.ts';
import type { HeldConnections } from './held-connections.ts';
import type { OfflineSessions } from './offline-sessions.ts';
import { disconnectFor } from './replies.ts';
import type { Roaming } from './roaming.ts';
import type { SwitchConnections } from './switch-connections.ts';
import type { ThrottledLog } from './throttled-log.ts';

/** Limited because many journal records contain the client id. */
const CLIENT_ID_BYTES_MAX = 1_024;
/** The fraction of `limits.sessionsMax` that one account may hold, regardless of its own limit. */
const ACCOUNT_SHARE_MAX = 0.9;

export interface ConnectHandlerOptions {
  config: BrokerConfig;
  store: BrokerStore;
  counters: Counters;
  authenticator: Authenticator;
  log: ThrottledLog;
  observer: DeviceObserver;
  isDraining: () => boolean;
  offline: OfflineSessions;
  roaming: Pick<Roaming, 'expectCopies' | 'noteCleanStart'>;
  switches: SwitchConnections;
  held: HeldConnections;
  /** Claims the client id from the other brokers; throws SESSION_TAKEN_OVER. */
  claim: (connection: Connection, username: string) => Promise<void>;
}

export interface Credentials {
  username: string | undefined;
  password: Buffer | undefined;
}

export class ConnectHandler {
  readonly #options: ConnectHandlerOptions;
  readonly #clientAuthenticator: ClientAuthenticator;
  /** Owners of the sessions that are being written to the journal, by session key. They count towards the limits. */
  readonly #creating = new Map<string, string>();

  constructor(options: ConnectHandlerOptions) {
    this.#options = options;
    this.#clientAuthenticator = new ClientAuthenticator(options.authenticator, options.config.allowAnonymous);
  }

  /** Throws the reason for a refusal. On success, a requested persistent session exists and is durable. */
  async admit(connection: Connection, credentials: Credentials): Promise<void> {
    const { store, config, claim, counters } = this.#options;
    const { client, address, certificate, socket } = connection;
    const clientId = client.id;
    // Until login succeeds, use a session key without an account, so that closing this connection cannot affect a real session.
    client.id = sessionKey('', clientId);
    const identity = await this.#clientAuthenticator.identify({ address, certificate, socket, ...credentials });
    connection.identity = identity;
    counters.unknownLogins.admitted(`${address} ${clientId}`, 'AUTH_FAILED');
    const { directory } = this.#options.authenticator;
    const isBridge = connection.hasBridgeBit || looksLikeBridge(clientId, client._will?.topic);
    const permissions = new Permissions(
      { site: config.site, acl: config.acl, directory },
      identity,
      clientId,
      isBridge,
    );
    connection.permissions = permissions;
    const connections = counters.quotas.of('connections', config.limits.connectionsMax);
    if (connection.socket !== undefined && !connections.takeUntilClosed(connection.stream, identity.username))
      throw new LatticeError('CONNECTIONS_EXHAUSTED', `"${identity.username}" has used up limits.connectionsMax.`);
    counters.refusedClients.admitted(identity.username, 'CONNECTIONS_EXHAUSTED');
    const isExempt = this.#options.switches.admits(connection);
    if (this.#options.isDraining() && !isExempt && !staysWhileDraining(identity.role)) {
      throw new LatticeError('BROKER_DRAINING', `"${config.id}" is being drained.`);
    }
    // The site's own parts and commands may still read from a broker that is cut off.
    const mayRead =
      identity.role === 'operator' ? client.clean : identity.role === 'gateway' || staysWhileDraining(identity.role);
    if (store.refusal !== undefined && !mayRead && !isExempt) throw store.refusal;
    if (Buffer.byteLength(clientId) > CLIENT_ID_BYTES_MAX) {
      throw new LatticeError('CLIENT_ID_TAKEN', `The client id exceeds ${CLIENT_ID_BYTES_MAX} bytes.`);
    }
    client.id = sessionKey(identity.username, clientId);
    const will = client._will;
    if (will !== null && will !== undefined) {
      const fault = topicFault(will.topic);
      if (fault !== undefined) throw fault;
      if (!permissions.mayPublish(will.topic) && !permissions.isLenient) {
        throw new LatticeError('TOPIC_FORBIDDEN', `"${identity.username}" may not publish a will to "${will.topic}".`);
      }
    }
    this.#options.held.admit(connection);
    if (connection.isCommandOnly) {
      // The client gets a session in memory. Its stored one, here or on another broker, is left for its next connection.
      connection.isResumed = !client._cleanStart && store.state.sessions.has(client.id);
      [client.clean, client._will] = [true, null];
      return;
    }
    if (!client.clean && !store.state.sessions.has(client.id)) this.#checkSessions(client.id, identity);
    await claim(connection, identity.username);
    await this.#openSession(connection, identity, permissions);
    this.#options.observer.loggedIn(identity.username, address);
  }

  /** An MQTT 5 client may start a new persistent session, or resume one that then ends with the connection. */
  async #openSession(connection: Connection, identity: Identity, permissions: Permissions): Promise<void> {
    const { store, offline, roaming } = this.#options;
    const { client, expiryS } = connection;
    const { id: clientId } = client;
    const { username, role } = identity;
    if (client._cleanStart || store.state.sessions.get(clientId)?.expiry?.intervalS === 0) await offline.end(clientId);
    if (client._cleanStart) roaming.noteCleanStart(clientId);
    const session = await this.#settledSession(clientId);
    connection.isResumed = !client._cleanStart && (session !== undefined || connection.holders.length > 0);
    if (connection.isResumed) client.clean = false;
    if (client.clean) return;
    const isGateway = role === 'gateway' && clientIdOf(clientId) === username;
    const records: BrokerRecord[] = [];
    if (session?.username === undefined || isGateway !== (session.isGateway ?? false))
      records.push({ kind: 'session', clientId, username, isGateway });
    const expiry = expiryS === undefined ? undefined : { intervalS: expiryS };
    // With the same interval, the record only clears the time of the last disconnection, and the client need not wait for that.
    if (expiry !== undefined && expiry.intervalS === session?.expiry?.intervalS)
      offline.deferExpiry(session, expiry, (error) => disconnectFor(connection, error));
    else if (expiry !== undefined || session?.expiry !== undefined) records.push({ kind: 'expiry', clientId, expiry });
    let evicted: Promise<void> | undefined;
    if (session === undefined) {
      const abandoned = this.#checkSessions(clientId, identity);
      evicted = abandoned && this.#evict(abandoned, connection.address);
      this.#options.counters.refusedClients.admitted(username, 'SESSIONS_EXHAUSTED');
      this.#creating.set(clientId, username);
    } else {
      offline.resumed(session);
      this.#dropForbidden(clientId, session, permissions);
    }
    const commits = records.map((record) => store.commit(record));
    const expected = roaming.expectCopies(clientId, client._cleanStart);
    await Promise.all([evicted, ...commits, expected]).finally(() => this.#creating.delete(clientId));
  }

  async #evict(session: Session, address: string): Promise<void> {
    const { clientId, username, queue } = session;
    const { offline, counters, log } = this.#options;
    const dropped = queue.size;
    offline.onDiscarding(session);
    await offline.end(clientId);
    counters.evicted.sessions += 1;
    counters.evicted.messages += dropped;
    log.warn({ code: 'SESSIONS_EXHAUSTED', address, clientId, username, dropped }, 'evicted an abandoned session');
  }

  /**
   * Waits for a pending deletion, as after a migration, before looking up the session. Otherwise the client could resume a
   * session that is about to vanish, and lose its messages.
   */
  async #settledSession(clientId: string): Promise<Session | undefined> {
    const { store } = this.#options;
    if (store.isEnding(clientId)) await new Promise<void>((resolve) => store.after(resolve));
    return store.state.sessions.get(clientId);
  }

  /** Counts and logs a refusal, and returns it with its CONNACK code. */
  refuse(connection: Connection, error: unknown, username: string | undefined): Error & { returnCode: number } {
    const { counters, log, observer } = this.#options;
    const reason = error instanceof LatticeError ? error : new LatticeError('INTERNAL', messageOf(error));
    const { client, address, identity } = connection;
    connection.refusal = reason;
    counters.noteRefused(identity?.username, reason);
    log.warn({ code: reason.code, clientId: client.id, address, username: identity?.username }, reason.message);
    const names = { username: username || connection.certificate?.device?.name, clientId: clientIdOf(client.id) };
    observer.loginRefused({ address, account: identity?.username, ...names }, reason);
    if (username && (reason.code === 'AUTH_FAILED' || reason.code === 'AUTH_THROTTLED'))
      this.#noteUnknownLogin(address, names.clientId, username);
    return Object.assign(reason, { returnCode: connackCodeOf(reason) });
  }

  /** Reports a login that an anonymous Mosquitto would admit. Other usernames than Tasmota's are not shown: they may be passwords. */
  #noteUnknownLogin(address: string, clientId: string, username: string): void {
    const { config, counters, authenticator } = this.#options;
    const [{ records, users }, isTasmota] = [authenticator.directory, username === 'DVES_USER'];
    if (!(isTasmota || config.allowAnonymous) || records.has(username) || users.has(username)) return;
    const login = isTasmota ? "username DVES_USER, Tasmota's factory login," : 'username';
    const clear = `, or clear its username${isTasmota ? ' with `MqttUser 0`' : ''}: allowAnonymous admits only clients without one`;
    const advice = ` Give it a login with \`lattice device add NAME${isTasmota ? ' --kind tasmota' : ''}\`${config.allowAnonymous ? clear : ''}.`;
    const finding = findingOf('AUTH_FAILED', { aspect: 'unknown-login', address }, { login }, advice);
    counters.unknownLogins.note(`${address} ${clientId}`, finding);
  }

  /**
   * Runs `create` to create the session `key`, unless that is already in progress. If a session limit is reached, returns the reason
   * instead of evicting another session.
   */
  withRoom(key: string, owner: Identity, create: () => Promise<void>): string | undefined {
    if (this.#creating.has(key)) return undefined;
    const limit = this.#options.store.state.sessions.has(key) ? undefined : this.#reachedLimit(owner);
    if (limit !== undefined) return limit;
    this.#creating.set(key, owner.username);
    void create().finally(() => this.#creating.delete(key));
    return undefined;
  }

  /** At a limit, returns the account's session that must make room. Throws SESSIONS_EXHAUSTED if it has none to spare. */
  #checkSessions(key: string, identity: Identity): Session | undefined {
    const limit = this.#creating.has(key) ? undefined : this.#reachedLimit(identity);
    if (limit === undefined) return undefined;
    const abandoned = this.#options.offline.oldestAbandoned(identity.username);
    if (abandoned === undefined) throw new LatticeError('SESSIONS_EXHAUSTED', limit);
    return abandoned;
  }

  #reachedLimit({ username, role }: Identity): string | undefined {
    const { sessions } = this.#options.store.state;
    const { sessionsMax, sessionsPerAccountMax, sessionsPerMachineMax } = this.#options.config.limits;
    if (sessions.size + this.#creating.size >= sessionsMax)
      return `The broker has reached its limit of ${sessionsMax} persistent sessions (limits.sessionsMax).`;
    const roleMax = ['operator', 'staff', 'reader', 'client'].includes(role)
      ? sessionsPerAccountMax
      : sessionsPerMachineMax;
    const max = Math.min(roleMax, Math.max(1, Math.floor(sessionsMax * ACCOUNT_SHARE_MAX)));
    if (sessions.size + this.#creating.size < max) return undefined;
    let count = 0;
    for (const session of sessions.values()) if (session.username === username) count += 1;
    for (const owner of this.#creating.values()) if (owner === username) count += 1;
    return count < max ? undefined : `"${username}" has reached its limit of ${max} persistent sessions.`;
  }

  /** Removes the stored subscriptions that the account is no longer permitted to have. */
  #dropForbidden(clientId: string, session: Session, permissions: Permissions): void {
    const { store } = this.#options;
    const filters = [...session.subscriptions.keys()].filter((each) => !permissions.maySubscribe(each));
    if (filters.length > 0) store.commit({ kind: 'unsubscribe', clientId, filters }).catch(() => {});
  }
}
