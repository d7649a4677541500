import { asBuffer } from '../../../../core/base/bytes/index.ts';
import type { Message, NodeId } from './types.ts';

/** A read waiting for a majority to confirm the leader. */
export interface PendingRead {
  /** The MsgReadIndex, whose context identifies the read. */
  request: Message;
  /** The commit index at request time, which must be applied before responding. */
  index: number;
  /** The members that have confirmed. Values are always true; the map has the shape that vote counting expects. */
  acks: Map<NodeId, boolean>;
}

/**
 * Queue of reads that a leader holds until a majority has acknowledged a later heartbeat (Raft thesis, section 6.4). Confirming a
 * read confirms all earlier ones.
 */
export class ReadOnly {
  /** Pending reads by request context. The map's insertion order is the queue order. */
  readonly #pending = new Map<string, PendingRead>();
  #lastContext: Uint8Array | undefined;

  get size(): number {
    return this.#pending.size;
  }

  /** Queues a read, unless one with the same request context is already queued. */
  add(request: Message, index: number): void {
    const key = keyOf(request.context);
    if (this.#pending.has(key)) return;
    this.#pending.set(key, { request, index, acks: new Map() });
    this.#lastContext = request.context;
  }

  /** Records a member's confirmation and returns all confirmations so far; undefined for an unknown read. */
  receiveAck(id: NodeId, context: Uint8Array | undefined): ReadonlyMap<NodeId, boolean> | undefined {
    const read = this.#pending.get(keyOf(context));
    return read?.acks.set(id, true);
  }

  /** Dequeues the read with that context and all earlier ones. */
  advance(context: Uint8Array | undefined): PendingRead[] {
    const last = keyOf(context);
    if (!this.#pending.has(last)) return [];
    const confirmed: PendingRead[] = [];
    for (const [key, read] of this.#pending) {
      confirmed.push(read);
      this.#pending.delete(key);
      if (key === last) break;
    }
    if (this.#pending.size === 0) this.#lastContext = undefined;
    return confirmed;
  }

  /** Context of the newest pending read. A heartbeat that carries it confirms all of them. */
  lastContext(): Uint8Array | undefined {
    return this.#lastContext;
  }

  clear(): void {
    this.#pending.clear();
    this.#lastContext = undefined;
  }
}

function keyOf(context: Uint8Array | undefined): string {
  if (context === undefined) return '';
  return asBuffer(context).toString('latin1');
}
