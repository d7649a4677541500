import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import type { Counters } from '../../counters.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { AedesClient } from './aedes-types.ts';
import type { Connection, Connections } from './connection.ts';
import type { MessageRouter } from './message-router.ts';
import type { Roaming } from './roaming.ts';
import { SessionSender } from './session-sender.ts';

export interface PresenceOptions {
  config: BrokerConfig;
  connections: Connections;
  store: BrokerStore;
  messageRouter: MessageRouter;
  roaming: Roaming;
  counters: Counters;
  clock: Clock;
  log: Logger;
  /** Makes Aedes forget a client. */
  unregister: (client: AedesClient) => void;
}

/** Clients that come and go: their claims at the other brokers, their sessions, their couriers and their wills. */
export class Presence {
  readonly #options: PresenceOptions;
  /** By number, the authenticated connections, including those that still wait for CONNACK. */
  readonly #claimed = new Map<number, AedesClient>();

  constructor(options: PresenceOptions) {
    this.#options = options;
  }

  /** Asks the other brokers for the client id; then the client is nowhere else. */
  async claim(connection: Connection, username: string): Promise<void> {
    const { roaming } = this.#options;
    const { client, number, isIdMadeUp } = connection;
    if (client.closed) throw new LatticeError('UNREACHABLE', 'The client disconnected during its login.');
    this.#claimed.set(number, client);
    // An id that the broker made up is nobody's.
    if (isIdMadeUp) return;
    const request = { clientId: client.id, connection: number, username, isClean: client.clean };
    connection.holders = await roaming.claim(request);
  }

  /** The client has connected to another broker, which is none of its doing here: its will stays unsaid, unless configured. */
  takeOver(clientId: string, number: number, error: LatticeError): void {
    const { connections, log, config } = this.#options;
    const client = this.#claimed.get(number);
    if (client === undefined) return;
    const connection = connections.get(client);
    log.info({ code: error.code, clientId, address: connection.address }, error.message);
    if (!config.sessions.moveFiresWill) this.discardWill(client);
    client.close();
  }

  discardWill(client: AedesClient): void {
    const { connections, store } = this.#options;
    const connection = connections.get(client);
    client.will = null;
    client._will = null;
    if (!connection.hasStoredWill) return;
    connection.hasStoredWill = false;
    store.commit({ kind: 'willGone', clientId: client.id, connection: connection.number }).catch(() => {});
  }

  /** A client is let in. */
  attach(client: AedesClient): void {
    const { connections, store, messageRouter, config, counters, clock, log, unregister } = this.#options;
    const connection = connections.get(client);
    const kept = client.clean ? undefined : store.state.sessions.get(client.id);
    const sender = new SessionSender({
      stream: connection.stream,
      outbox: connection.stream.outbox,
      session: kept ?? store.state.createSession(client.id),
      isKept: kept !== undefined,
      store,
      clock,
      inflightMessagesMax: config.limits.inflightMessagesMax,
      drainTimeoutMs: config.limits.drainTimeoutMs,
      onDelivered: () => {
        counters.delivered += 1;
      },
      onUnsendable: (error) => {
        counters.dropped += 1;
        const fields = { code: codeOf(error), clientId: client.id, error: messageOf(error) };
        log.error(fields, 'dropped a message that cannot be sent');
      },
      onSlow: (error) =>
        log.warn({ code: error.code, clientId: client.id, address: connection.address }, error.message),
    });
    connection.sender = sender;
    sender.session.permissions = connection.permissions;
    if (kept !== undefined) kept.awaySinceMs = undefined;
    if (kept !== undefined && connection.holders.length > 0) {
      connection.transfer = this.#options.roaming.take(client.id, connection.holders);
    }
    // One that has ended its part may not have been heard: until it has said so, all that the session gets is remembered.
    for (const from of kept?.move?.from ?? []) {
      if (!connection.holders.includes(from)) this.#options.roaming.fetch(client.id, from);
    }
    messageRouter.attach(sender);
    // It may have gone while its will was being stored. Aedes has closed it by then, and would keep it for ever.
    if (client.closed) unregister(client);
  }

  /** Its connection has ended. Safe twice, and for one that was never let in. */
  detach(client: AedesClient): void {
    const { connections, store, messageRouter, clock, roaming } = this.#options;
    const connection = connections.of(client);
    if (connection === undefined) return;
    const { sender } = connection;
    connection.sender = undefined;
    if (sender !== undefined) messageRouter.detach(sender);
    if (this.#claimed.delete(connection.number)) roaming.gone(client.id, connection.number);
    if (connection.hasStoredWill && client._disconnected) {
      connection.hasStoredWill = false;
      store.commit({ kind: 'willGone', clientId: client.id, connection: connection.number }).catch(() => {});
    }
    if (client.clean) return;
    const session = store.state.sessions.get(client.id);
    if (session !== undefined && !messageRouter.isConnected(session)) session.awaySinceMs ??= clock.monotonicMs();
  }
}

/** Begins to deliver, once what the client's session holds elsewhere is here. */
export function startSender(connection: Connection): void {
  const { sender, transfer } = connection;
  if (transfer === undefined) {
    sender?.start();
    return;
  }
  void transfer.then(() => {
    if (connection.sender === sender) sender?.start();
  });
}
