import { Readable } from 'node:stream';
import { LatticeError } from '../../../core/errors/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import { clientIdOf } from '../../session-migration/index.ts';
import type { Connections } from './connection.ts';
import { DurablePersistence, type StoredPacket } from './persistence.ts';

type ClientRef = { id: string };

export interface LivePersistenceOptions {
  store: BrokerStore;
  connections: Connections;
}

/**
 * DurablePersistence for the running broker. The broker routes and delivers by itself, so Aedes's routing queries return nothing,
 * and clean sessions stay in memory.
 */
export class LivePersistence extends DurablePersistence {
  readonly #options: LivePersistenceOptions;

  constructor(options: LivePersistenceOptions) {
    super(options.store);
    this.#options = options;
  }

  /** Returns no wills, or Aedes would mistake connected clients' wills for those of a dead broker and publish them. */
  override streamWill(): Readable {
    return Readable.from([]);
  }

  override async outgoingUpdate(client: ClientRef, packet: { cmd?: string; messageId?: number }): Promise<void> {
    const session = this.#options.connections.of(client)?.sender?.session;
    // Journal a PUBREC only for a message in flight, and never throw: the client must get its PUBREL even for a completed one.
    if (packet.messageId !== undefined && session?.queue.isInflight(packet.messageId))
      await this.store.commit({ kind: 'received', clientId: client.id, messageId: packet.messageId });
  }

  override async outgoingClearMessageId(
    client: ClientRef,
    packet: { messageId?: number },
  ): Promise<StoredPacket | undefined> {
    if (packet.messageId !== undefined) this.#options.connections.of(client)?.sender?.acknowledge(packet.messageId);
    return undefined;
  }

  override async incomingGetPacket(client: ClientRef, packet: { messageId?: number }): Promise<StoredPacket> {
    const sender = this.#options.connections.of(client)?.sender;
    if (sender === undefined || sender.isPersistent) return super.incomingGetPacket(client, packet);
    const message = sender.session.incoming.get(packet.messageId ?? -1);
    if (message === undefined) throw new LatticeError('INTERNAL', 'No such packet.');
    const { topic, payload } = message;
    return { cmd: 'publish', topic, payload, qos: 2, retain: false, messageId: packet.messageId };
  }

  /** Ingress has already journalled the message, so Aedes calls this only if the connection has closed. */
  override async incomingStorePacket(client: ClientRef): Promise<void> {
    throw new LatticeError('UNREACHABLE', `The connection of "${clientIdOf(client.id)}" is closed.`);
  }

  override async incomingDelPacket(client: ClientRef, packet: { messageId?: number }): Promise<void> {
    const { messageId = -1 } = packet;
    const { sender, stream } = this.#options.connections.of(client) ?? {};
    if (sender?.isPersistent === false) {
      sender.session.incoming.delete(messageId);
      return;
    }
    try {
      await super.incomingDelPacket(client, packet);
      if (this.#options.connections.of(client)?.isCommandOnly) stream?.destroy();
    } catch (error) {
      // Close the connection. Otherwise Aedes would send PUBCOMP, and the next message with this packet id would look like a
      // duplicate.
      if (sender?.session.incoming.has(messageId)) stream?.destroy(error as Error);
    }
  }

  /** A no-op: Aedes calls it when a client with a session in memory closes, which must not touch a stored session of the same id. */
  override async cleanIncoming(): Promise<void> {}

  /** A no-op: Aedes passes only the client id, which a newer connection may own by now. The server deletes wills itself. */
  override async delWill(): Promise<undefined> {
    return undefined;
  }
}
