import type { Clock, Timer } from '../../../../core/base/time/index.ts';
import { isAddress, parseAddress } from '../../../../core/net/host-port.ts';
import type { Transport } from '../../transport/index.ts';
import { decodeMessage, encodeMessage } from '../codec/index.ts';
import { type Message, NONE, type NodeId } from '../raft/index.ts';
import type { Member } from '../replica/index.ts';

const CHANNEL = 'raft';
const SNAPSHOT_CHANNEL = 'raft-snapshot';
const CHUNK_BYTES = 256 * 1024;
const SENT_DIRECTLY = new Set<Message['type']>(['MsgApp', 'MsgHeartbeat', 'MsgSnap', 'MsgVote', 'MsgPreVote']);
const SNAPSHOT_BYTES_MAX = 1024 ** 3;
/** How long the connection to a removed member stays open, so that it can be notified. */
const DISCONNECT_DELAY_MS = 5_000;

export interface RaftTransportOptions {
  name: string;
  /** Overrides the members' replicated addresses, by name. */
  addresses: ReadonlyMap<string, string>;
  clock: Clock;
  transport: Transport;
  onMessage: (message: Message, peer: string) => void;
  onUnreachable: (peer: NodeId) => void;
  onDead: (peer: NodeId) => void;
  onSnapshotSent: (to: NodeId, ok: boolean) => void;
}

/** Carries Raft messages over the gateway transport: maps ids to names and streams snapshots. */
export class RaftTransport {
  readonly #options: RaftTransportOptions;
  readonly #stops: (() => void)[] = [];
  /** Timers that disconnect removed members, by name. */
  readonly #disconnectTimers = new Map<string, Timer>();
  #isStopped = false;
  #members: Member[] = [];
  /** Peer names by the id they sent from. A joining member must respond and vote before it has the member list. */
  readonly #heard = new Map<NodeId, string>();

  constructor(options: RaftTransportOptions) {
    this.#options = options;
  }

  start(): void {
    const { transport, onDead } = this.#options;
    this.#stops.push(
      transport.onFrame(CHANNEL, (peer, bytes) => this.#take(decodeMessage(bytes), peer)),
      transport.onStream(SNAPSHOT_CHANNEL, (peer, meta, chunks) => this.#takeSnapshot(peer, meta, chunks)),
      transport.onPeerDown((peer, { refused }) => {
        const id = this.#idOf(peer);
        if (refused && id !== NONE) onDead(id);
      }),
    );
  }

  stop(): void {
    this.#isStopped = true;
    for (const stop of this.#stops.splice(0)) stop();
    for (const farewell of this.#disconnectTimers.values()) farewell.cancel();
  }

  setMembers(members: readonly Member[]): void {
    const { transport, name, addresses } = this.#options;
    for (const old of this.#members) {
      if (old.name !== name && !members.some((member) => member.name === old.name)) this.#disconnectLater(old.name);
    }
    this.#members = [...members];
    for (const member of members) {
      if (member.name === name) continue;
      this.#disconnectTimers.get(member.name)?.cancel();
      this.#disconnectTimers.delete(member.name);
      const address = addresses.get(member.name) ?? member.address;
      // A malformed address may have been committed. Skip it, so that the other members stay reachable.
      if (isAddress(address)) transport.setPeer({ name: member.name, ...parseAddress(address) });
    }
  }

  learn(members: readonly Member[]): void {
    const unknown = members.filter(({ name }) => !this.#members.some((member) => member.name === name));
    if (unknown.length > 0) this.setMembers([...this.#members, ...unknown]);
  }

  #disconnectLater(name: string): void {
    const { clock, transport } = this.#options;
    if (this.#isStopped) return;
    const part = (): void => {
      this.#disconnectTimers.delete(name);
      transport.removePeer(name);
    };
    this.#disconnectTimers.set(name, clock.setTimer(DISCONNECT_DELAY_MS, part));
  }

  send(message: Message): void {
    const { transport, onUnreachable } = this.#options;
    const name = this.#nameOf(message.to);
    if (name === undefined) return;
    if (message.type === 'MsgSnap') this.#sendSnapshot(name, message);
    else if (!transport.send(name, CHANNEL, encodeMessage(message))) onUnreachable(message.to);
  }

  #sendSnapshot(name: string, message: Message): void {
    const { transport, onSnapshotSent } = this.#options;
    const { snapshot, to } = message;
    if (snapshot === undefined) return;
    const meta = encodeMessage({ ...message, snapshot: { ...snapshot, data: new Uint8Array(0) } });
    transport.sendStream(name, SNAPSHOT_CHANNEL, meta, pieces(snapshot.data)).then(
      () => onSnapshotSent(to, true),
      () => onSnapshotSent(to, false),
    );
  }

  async #takeSnapshot(peer: string, meta: Buffer, chunks: AsyncIterable<Buffer>): Promise<void> {
    const message = decodeMessage(meta);
    const parts: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of chunks) {
      bytes += chunk.length;
      if (bytes > SNAPSHOT_BYTES_MAX) throw new RangeError(`The snapshot exceeds ${SNAPSHOT_BYTES_MAX} bytes.`);
      parts.push(Buffer.from(chunk));
    }
    if (message.snapshot === undefined) return;
    this.#take({ ...message, snapshot: { ...message.snapshot, data: Buffer.concat(parts) } }, peer);
  }

  #take(message: Message, peer: string): void {
    // Record which peer has this member id. These message types are never forwarded, so `from` is the peer's own id.
    if (SENT_DIRECTLY.has(message.type)) this.#heard.set(message.from, peer);
    this.#options.onMessage(message, peer);
  }

  #idOf(name: string): NodeId {
    return this.#members.find((member) => member.name === name)?.id ?? NONE;
  }

  #nameOf(id: NodeId): string | undefined {
    // Prefer the peer that sent from this id: until its first snapshot, a new member takes ids from its configuration, which is
    // wrong after a removal.
    return this.#heard.get(id) ?? this.#members.find((member) => member.id === id)?.name;
  }
}

function* pieces(data: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < data.length; at += CHUNK_BYTES) yield data.subarray(at, at + CHUNK_BYTES);
}
