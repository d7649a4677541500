import { Readable } from 'node:stream';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { Message } from '../../persistence/state/index.ts';
import { clientIdOf } from '../../persistence/state/index.ts';
import type { Connections } from './connection.ts';

type ClientRef = { id: string };
type PacketRef = { messageId?: number };

const noSuchPacket = (): LatticeError => new LatticeError('INTERNAL', 'No such packet.');

/**
 * The methods of Aedes's persistence interface that its acknowledgement handlers and its closing of a client call. The others belong
 * to its CONNECT, SUBSCRIBE and routing code, which never runs. Clean sessions stay in memory.
 */
export class AedesPersistence {
  readonly #store: BrokerStore;
  readonly #connections: Connections;

  constructor(store: BrokerStore, connections: Connections) {
    this.#store = store;
    this.#connections = connections;
  }

  /** Aedes requires an async function. */
  async setup(): Promise<void> {}

  /** Handles PUBREC. */
  async outgoingUpdate(client: ClientRef, { messageId }: PacketRef): Promise<void> {
    const session = this.#connections.of(client)?.sender?.session;
    // Journal a PUBREC only for a message in flight, and never throw: the client must get its PUBREL even for a completed one.
    if (messageId !== undefined && session?.queue.isInflight(messageId))
      await this.#store.commit({ kind: 'received', clientId: client.id, messageId });
  }

  /** Handles PUBACK and PUBCOMP. */
  async outgoingClearMessageId(client: ClientRef, { messageId }: PacketRef): Promise<void> {
    if (messageId !== undefined) this.#connections.of(client)?.sender?.acknowledge(messageId);
  }

  /** Returns the QoS 2 message that awaits PUBREL, and rejects if there is none. Aedes checks only that it exists. */
  async incomingGetPacket(client: ClientRef, { messageId = -1 }: PacketRef): Promise<Message> {
    const sender = this.#connections.of(client)?.sender;
    const session = sender?.isPersistent === false ? sender.session : this.#store.state.sessions.get(client.id);
    const message = session?.incoming.get(messageId);
    if (message === undefined) throw noSuchPacket();
    return message;
  }

  /** Ingress has already journalled the message, so Aedes calls this only if the connection has closed. */
  async incomingStorePacket(client: ClientRef): Promise<void> {
    throw new LatticeError('UNREACHABLE', `The connection of "${clientIdOf(client.id)}" is closed.`);
  }

  /** Handles PUBREL. */
  async incomingDelPacket(client: ClientRef, { messageId = -1 }: PacketRef): Promise<void> {
    const { sender, stream } = this.#connections.of(client) ?? {};
    if (sender?.isPersistent === false) {
      sender.session.incoming.delete(messageId);
      return;
    }
    try {
      if (!this.#store.state.sessions.get(client.id)?.incoming.has(messageId)) throw noSuchPacket();
      await this.#store.commit({ kind: 'released', clientId: client.id, messageId });
      if (this.#connections.of(client)?.isCommandOnly) stream?.destroy();
    } catch (error) {
      // Close the connection. Otherwise Aedes would send PUBCOMP, and the next message with this packet id would look like a
      // duplicate.
      if (sender?.session.incoming.has(messageId)) stream?.destroy(error as Error);
    }
  }

  /** Returns no wills, or Aedes would mistake connected clients' wills for those of a dead broker and publish them. */
  streamWill(): Readable {
    return Readable.from([]);
  }

  /** A no-op: Aedes passes only the client id, which a newer connection may own by now. The server deletes wills itself. */
  async delWill(): Promise<void> {}
}
