import type { Authenticator, Identity } from '../../../core/auth/index.ts';
import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import type { Counters } from '../../counters.ts';
import { staysWhileDraining } from '../../load-balancing/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { Session } from '../../persistence/state/index.ts';
import { sessionKey } from '../../session-migration/index.ts';
import { ClientAuthenticator, connackCodeOf, Permissions, topicFault } from '../auth/index.ts';
import type { Connection } from './connection.ts';
import type { ThrottledLog } from './throttled-log.ts';

/** It stands in many records of the journal. */
const CLIENT_ID_BYTES_MAX = 1_024;
/** The fraction of `limits.sessionsMax` that one account may hold, however high its own limit is. */
const ACCOUNT_SHARE_MAX = 0.9;

export interface ConnectHandlerOptions {
  config: BrokerConfig;
  store: BrokerStore;
  counters: Counters;
  authenticator: Authenticator;
  log: ThrottledLog;
  isDraining: () => boolean;
  /** Claims the client id from the other brokers; throws CLIENT_ID_TAKEN or SESSION_TAKEN_OVER. */
  claim: (connection: Connection, username: string) => Promise<void>;
}

export interface Credentials {
  username: string | undefined;
  password: Buffer | undefined;
}

/** Decides who may connect, and with which session. */
export class ConnectHandler {
  readonly #options: ConnectHandlerOptions;
  readonly #clientAuthenticator: ClientAuthenticator;
  /** Client ids whose session was there before the CONNECT that is being answered. */
  readonly #present = new Set<string>();
  /** Owners of the sessions that are being written to the journal, by session key. They count towards the limits. */
  readonly #creating = new Map<string, string>();

  constructor(options: ConnectHandlerOptions) {
    this.#options = options;
    this.#clientAuthenticator = new ClientAuthenticator(options.authenticator, options.config.allowAnonymous);
  }

  /** Whether a client's session was there before its CONNECT; asked for once. */
  wasPresent(clientId: string): boolean {
    return this.#present.delete(clientId);
  }

  /** Throws what keeps the client out. Its kept session, if it wants one, is there and durable afterwards. */
  async admit(connection: Connection, credentials: Credentials): Promise<void> {
    const { store, config, claim } = this.#options;
    const { client, address } = connection;
    const clientId = client.id;
    // Closing a connection touches the session under its id, so an unauthenticated one gets a key of no account.
    client.id = sessionKey('', clientId);
    const identity = await this.#clientAuthenticator.identify({ address, ...credentials });
    connection.identity = identity;
    const { directory } = this.#options.authenticator;
    const permissions = new Permissions({ site: config.site, acl: config.acl, directory }, identity, clientId);
    connection.permissions = permissions;
    if (this.#options.isDraining() && !staysWhileDraining(identity.role)) {
      throw new LatticeError('BROKER_DRAINING', `"${config.id}" is being drained.`);
    }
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
    if (!client.clean && !store.state.sessions.has(client.id)) this.#checkSessions(client.id, identity);
    await claim(connection, identity.username);
    const session = client.clean ? undefined : await this.#lastingSession(client.id);
    if (client.clean) return;
    const isGateway = identity.role === 'gateway' && clientId === identity.username;
    const record = { kind: 'session', clientId: client.id, username: identity.username, isGateway } as const;
    if (session !== undefined) {
      this.#present.add(client.id);
      session.awaySinceMs = undefined;
      if (session.username === undefined || isGateway !== (session.isGateway ?? false)) await store.commit(record);
      this.#dropForbidden(client.id, session, permissions);
      return;
    }
    this.#checkSessions(client.id, identity);
    this.#creating.set(client.id, identity.username);
    await store.commit(record).finally(() => this.#creating.delete(client.id));
    if (connection.holders.length > 0) this.#present.add(client.id);
  }

  /**
   * The kept session of a client id, unless it is ending: it may have moved to another broker, and the record of that be on its way to
   * the disk. The client would have a session that is gone in a moment, and what comes for it would be nobody's.
   */
  async #lastingSession(clientId: string): Promise<Session | undefined> {
    const { store } = this.#options;
    if (store.isEnding(clientId)) await new Promise<void>((resolve) => store.after(resolve));
    return store.state.sessions.get(clientId);
  }

  /** Counts and logs a refusal; returns it with the code that its CONNACK is to carry. */
  refuse({ client, address, identity }: Connection, error: unknown): Error & { returnCode: number } {
    const { counters, log } = this.#options;
    const reason = error instanceof LatticeError ? error : new LatticeError('INTERNAL', messageOf(error));
    counters.refused += 1;
    log.warn({ code: reason.code, clientId: client.id, address, username: identity?.username }, reason.message);
    return Object.assign(reason, { returnCode: connackCodeOf(reason) });
  }

  #checkSessions(key: string, { username, role }: Identity): void {
    if (this.#creating.has(key)) return;
    const { sessions } = this.#options.store.state;
    const { sessionsMax, sessionsPerAccountMax, sessionsPerMachineMax } = this.#options.config.limits;
    if (sessions.size + this.#creating.size >= sessionsMax) {
      throw new LatticeError(
        'SESSIONS_EXHAUSTED',
        `The broker has reached its limit of ${sessionsMax} persistent sessions.`,
      );
    }
    const roleMax = ['operator', 'reader', 'client'].includes(role) ? sessionsPerAccountMax : sessionsPerMachineMax;
    const max = Math.min(roleMax, Math.max(1, Math.floor(sessionsMax * ACCOUNT_SHARE_MAX)));
    let count = 0;
    for (const session of sessions.values()) if (session.username === username) count += 1;
    for (const owner of this.#creating.values()) if (owner === username) count += 1;
    if (count >= max)
      throw new LatticeError(
        'SESSIONS_EXHAUSTED',
        `"${username}" has reached its limit of ${max} persistent sessions.`,
      );
  }

  /** The account may have lost rights since it subscribed. */
  #dropForbidden(clientId: string, session: Session, permissions: Permissions): void {
    const { store } = this.#options;
    const filters = [...session.subscriptions.keys()].filter((each) => !permissions.maySubscribe(each));
    if (filters.length > 0) store.commit({ kind: 'unsubscribe', clientId, filters }).catch(() => {});
  }
}
