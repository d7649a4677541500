import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import type { Counters } from '../../counters.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { WithReceiveTime } from '../../properties/index.ts';
import { isUserKey } from '../../session-migration/index.ts';
import { REASON } from '../validation/index.ts';
import type { AedesClient } from './aedes-types.ts';
import type { Connection, Connections } from './connection.ts';
import type { MessageRouter } from './message-router.ts';
import type { OfflineSessions } from './offline-sessions.ts';
import { dropUnread } from './packet-pump.ts';
import { disconnect } from './replies.ts';
import type { Roaming } from './roaming.ts';
import { SessionSender, type SessionSenderOptions } from './session-sender.ts';
import type { StoredWills } from './stored-wills.ts';
import type { ThrottledLog } from './throttled-log.ts';

export interface PresenceOptions {
  config: BrokerConfig;
  connections: Connections;
  store: BrokerStore;
  messageRouter: MessageRouter;
  roaming: Roaming;
  counters: Counters;
  clock: Clock;
  withReceiveTime: WithReceiveTime;
  log: Logger;
  throttled: ThrottledLog;
  offline: OfflineSessions;
  wills: StoredWills;
  /** Keeps a filter announced to the other brokers for a while after its last subscriber leaves. */
  linger: (filter: string) => void;
  /** Looks up a connected client by session key. */
  clientOf: (clientId: string) => AedesClient | undefined;
  unregister: (client: AedesClient) => void;
  takesWhileStored: (connection: Connection) => SessionSenderOptions['takes'];
}

/** Handles client connects and disconnects: client id claims, sessions, senders and wills. */
export class Presence {
  readonly #options: PresenceOptions;
  /** Authenticated connections by number, including those awaiting CONNACK. */
  readonly #claimed = new Map<number, AedesClient>();
  readonly #claims = new Map<string, number>();

  constructor(options: PresenceOptions) {
    this.#options = options;
  }

  /** Claims the client id across the mesh, which closes its other connections. */
  async claim(connection: Connection, username: string): Promise<void> {
    const { roaming, connections, clientOf } = this.#options;
    const { client, number, isIdGenerated } = connection;
    // A broker that resumes after a freeze finds the CONNECTs that clients have given up on. They must not displace the later connections.
    const isAbandoned = roaming.hasPeers && connection.socket !== undefined && (await connection.stream.isAbandoned());
    if (client.closed || isAbandoned)
      throw new LatticeError('UNREACHABLE', 'The client disconnected during its login.');
    this.#claimed.set(number, client);
    this.#claims.set(client.id, (this.#claims.get(client.id) ?? 0) + 1);
    // Skip the claim for a generated id in MQTT 3: the client never learns it, so it cannot use it at another broker.
    const request = { clientId: client.id, connection: number, username, isClean: client._cleanStart };
    const claimed = isIdGenerated && connection.mqtt5 === undefined ? undefined : roaming.claim(request);
    if (roaming.hasPeers) connection.claimMs = roaming.claimMsOf(client.id) ?? this.#options.store.hlc.now();
    if (claimed === undefined) return;
    connection.holders = await claimed;
    const previous = client.closed ? undefined : clientOf(client.id);
    if (previous === undefined) return;
    const replaced = connections.get(previous);
    // Its DISCONNECT may be behind a packet that waits for the session.
    if (replaced.transfer !== undefined && dropUnread(replaced)) this.discardWill(previous);
    disconnect(replaced, REASON.sessionTakenOver);
  }

  /** The client has connected to another broker. Its will is discarded unless `sessions.moveFiresWill` is set. */
  takeOver(clientId: string, number: number, error: LatticeError): void {
    const { connections, log, config } = this.#options;
    const client = this.#claimed.get(number);
    if (client === undefined) return;
    const connection = connections.get(client);
    log.info({ code: error.code, clientId, address: connection.address }, error.message);
    if (!config.sessions.moveFiresWill) this.discardWill(client);
    disconnect(connection, REASON.sessionTakenOver, error.message);
  }

  /** Closes every connection that is not spared, at once. Users' wills wait for the broker to recover, since the clients can move. */
  evictAll(reason: string, serverReference: string, isSpared: (connection: Connection) => boolean): void {
    for (const client of [...this.#claimed.values()]) {
      const connection = this.#options.connections.get(client);
      if (isSpared(connection)) continue;
      if (!isUserKey(client.id)) this.discardWill(client);
      disconnect(connection, REASON.useAnotherServer, reason, serverReference);
      connection.stream.destroy();
    }
  }

  discardWill(client: AedesClient): void {
    const { connections, wills } = this.#options;
    client.will = null;
    client._will = null;
    wills.remove(connections.get(client));
  }

  /** Call when a client is accepted. */
  attach(client: AedesClient): void {
    const { connections, store, messageRouter, config, counters, clock, log, unregister } = this.#options;
    const connection = connections.get(client);
    const kept = client.clean ? undefined : store.state.sessions.get(client.id);
    const { mqtt5, address } = connection;
    const { inflightMessagesMax, topicAliasesMax } = config.limits;
    const sender = new SessionSender({
      stream: connection.stream,
      outbox: connection.stream.outbox,
      session: kept ?? store.state.createSession(client.id),
      isPersistent: kept !== undefined,
      takes: connection.isCommandOnly && !client._cleanStart ? this.#options.takesWhileStored(connection) : undefined,
      store,
      clock,
      withReceiveTime: this.#options.withReceiveTime,
      inflightMessagesMax: Math.min(inflightMessagesMax, mqtt5?.receiveMaximum ?? inflightMessagesMax),
      mqtt5: mqtt5 && {
        packetBytesMax: mqtt5.maximumPacketSize,
        aliasesMax: Math.min(topicAliasesMax, mqtt5.topicAliasMaximum ?? 0),
      },
      drainTimeoutMs: config.limits.drainTimeoutMs,
      onDelivered: () => {
        counters.delivered += 1;
      },
      onUnsendable: (error) => {
        counters.dropped += 1;
        const fields = { code: codeOf(error), clientId: client.id, address, error: messageOf(error) };
        this.#options.throttled.warn(fields, 'dropped a message that cannot be sent');
      },
      onSlow: (error) =>
        log.warn({ code: error.code, clientId: client.id, address: connection.address }, error.message),
    });
    connection.sender = sender;
    this.#options.offline.heldWills?.reconnected(client.id);
    sender.session.permissions = connection.permissions;
    if (kept !== undefined) this.#options.offline.resumed(kept);
    if (kept !== undefined) connection.holders = this.#options.roaming.withReturned(kept, connection.holders);
    if (kept !== undefined && connection.holders.length > 0) {
      connection.transfer = this.#options.roaming.take(client.id, connection.holders);
    }
    if (kept !== undefined) this.#options.roaming.continueMove(kept, connection.holders);
    // Mark a gateway's temporary session, so that its subscriptions exclude the readings that it fetches from the journal. Otherwise the
    // gateway would receive and store them twice.
    if (connection.isCommandOnly) sender.session.isGateway = connection.identity?.role === 'gateway';
    const stored = connection.isCommandOnly && connection.isResumed ? store.state.sessions.get(client.id) : undefined;
    for (const subscription of stored?.subscriptions.values() ?? []) {
      if (!connection.permissions?.maySubscribe(subscription.topic)) continue;
      sender.session.subscriptions.set(subscription.topic, subscription);
      messageRouter.clean.add(sender.session.indexedFilter(subscription.topic), sender.session, subscription.qos);
    }
    messageRouter.attach(sender);
    // Unregister a client that disconnected while its will was being stored, or Aedes would keep it forever.
    if (client.closed) unregister(client);
  }

  /** Call when a connection ends. Idempotent, and safe for a client that was never accepted. */
  detach(client: AedesClient): void {
    const { connections, store, messageRouter, roaming } = this.#options;
    const connection = connections.of(client);
    if (connection === undefined) return;
    const { sender } = connection;
    connection.sender = undefined;
    // A device that sleeps subscribes again at each wake, which would otherwise cost two announcements to every broker.
    if (connection.isReturning && sender?.isPersistent === false)
      for (const filter of sender.session.subscriptions.keys()) this.#options.linger(filter);
    if (sender !== undefined) messageRouter.detach(sender);
    // A client that asked for a stored session but got one in memory cannot finish a QoS 2 exchange later, so its group gets the message,
    // unless the client has confirmed it with PUBREC.
    if (connection.isCommandOnly && sender?.isPersistent === false && !connection.client._cleanStart)
      for (const { share, qos, phase, message } of sender.session.queue.inflight)
        if (share !== undefined && qos === 2 && phase !== 'released') messageRouter.onOrphaned(message, share);
    if (this.#claimed.delete(connection.number)) {
      roaming.gone(client.id, connection.number);
      const left = (this.#claims.get(client.id) as number) - 1;
      if (left === 0) this.#claims.delete(client.id);
      else this.#claims.set(client.id, left);
    }
    if (client._disconnected) this.#options.wills.remove(connection);
    const session = store.state.sessions.get(client.id);
    if (session !== undefined && !this.#claims.has(client.id) && !messageRouter.isConnected(session))
      this.#options.offline.disconnected(session);
  }
}

/** Starts delivery once any session migration has finished. */
export function startSender(connection: Connection): void {
  const { sender, transfer } = connection;
  if (transfer === undefined) {
    sender?.start();
    return;
  }
  void transfer.then(() => {
    connection.transfer = undefined;
    if (connection.sender === sender) sender?.start();
  });
}
