import type { DurableLog } from '../../../core/base/wal/index.ts';
import type { FederatedMessage } from '../port.ts';
import { address, BATCH_MESSAGES_MAX, bytesOf, messagesAt } from './addressing.ts';
import type { Destination } from './destination.ts';
import { DESTINATIONS_MAX, groupBy, headerOf, partOf } from './frame.ts';
import { LateShares } from './late-shares.ts';
import type { OutflowOptions } from './outflow-options.ts';

/** Reads the journal once for all destinations at the same position and sends one frame per next hop. */
export class BatchSender {
  readonly #options: OutflowOptions;
  readonly #journal: DurableLog;
  readonly #destinations: ReadonlyMap<string, Destination>;
  readonly #signal: AbortSignal;
  readonly lateShares: LateShares;

  constructor(options: OutflowOptions, destinations: ReadonlyMap<string, Destination>, signal: AbortSignal) {
    this.#options = options;
    this.#journal = options.port.journal;
    this.#destinations = destinations;
    this.#signal = signal;
    this.lateShares = new LateShares(options);
  }

  /** Sends one batch to each group of destinations that are at the same journal position; false if none was ready. */
  async sendToAll(): Promise<boolean> {
    const groups = this.#groups();
    for (const group of groups) {
      await this.#sendTo(group);
      if (this.#signal.aborted) break;
    }
    return groups.length > 0;
  }

  get #end(): number {
    const { port } = this.#options;
    return port.gate === undefined ? this.#journal.durablePosition : port.unwanted().until;
  }

  /** The destinations ready for data, grouped by position. */
  #groups(): Destination[][] {
    const { limits, routes, outlet, isCurrent, port } = this.#options;
    const end = this.#end;
    const unwanted = port.unwanted();
    const byPosition = new Map<number, Destination[]>();
    for (const destination of this.#destinations.values()) {
      const { isLive, inflightBytes, node } = destination;
      // Leave a destination waiting while its subscription filters are out of date, or records that it wants could be skipped.
      if (!isLive || !isCurrent(node)) continue;
      if (destination.next >= unwanted.from && destination.next < unwanted.until) {
        destination.pass(Math.min(unwanted.until, end));
      }
      const { next } = destination;
      if (next >= end || inflightBytes >= limits.windowBytesMax) continue;
      const hop = routes().nextHop(node);
      if (hop === undefined || !outlet.hasRoom(hop)) continue;
      const group = byPosition.get(next);
      if (group === undefined) byPosition.set(next, [destination]);
      else if (group.length < DESTINATIONS_MAX) group.push(destination);
    }
    return [...byPosition.values()];
  }

  async #sendTo(group: Destination[]): Promise<void> {
    const { limits, port } = this.#options;
    const start = (group[0] as Destination).next;
    const end = this.#end;
    const records = await this.#journal.read(start, limits.batchBytes);
    if (this.#signal.aborted) return;
    // An acknowledgement or a route change may have moved some destinations during the read.
    const present = group.filter(({ node, next, isLive }) => isLive && next === start && this.#options.isCurrent(node));
    if (present.length === 0) return;
    const limit = Math.min(this.#meetingPoint(start), this.#end);
    let until = start;
    const messages: FederatedMessage[] = [];
    const nodes = present.map(({ node }) => node);
    let shareBytes = 0;
    for (const { position, payload } of records) {
      if (position >= limit || shareBytes > limits.batchBytes) break;
      const found = messagesAt(port, position, payload);
      // End the batch at the per-record message limit, because the receiver writes it as one journal record.
      if (messages.length > 0 && messages.length + found.length > BATCH_MESSAGES_MAX) break;
      this.#dropMissing(present, position - until);
      until = position + 1;
      shareBytes += this.lateShares.assign(found, nodes);
      messages.push(...found);
    }
    if (until === start) {
      // Nothing could be read: the records were evicted or damaged, so count them as dropped and move past them.
      until = Math.min(end, limit);
      this.#dropMissing(present, until - start);
    }
    this.#sendBatch(present, start, until, messages);
  }

  /** The next position at which other destinations are waiting. Ending the batch there lets both groups share later batches. */
  #meetingPoint(start: number): number {
    let nearest = Number.POSITIVE_INFINITY;
    for (const { isLive, next } of this.#destinations.values()) {
      if (isLive && next > start && next < nearest) nearest = next;
    }
    return nearest;
  }

  #dropMissing(group: readonly Destination[], count: number): void {
    if (count <= 0) return;
    for (const { node } of group) this.#options.onDropped(node, 'journal-bound', count);
  }

  #sendBatch(group: Destination[], start: number, until: number, messages: readonly FederatedMessage[]): void {
    const { routes, outlet, clock, onSent } = this.#options;
    const nowMs = clock.monotonicMs();
    const nodes = group.map(({ node }) => node);
    const hops = groupBy(nodes, (node) => routes().nextHop(node));
    const addressed = address(nodes, hops, messages, this.#options);
    for (const [hop, indexes] of hops) {
      const wanting = indexes.filter((index) => (addressed.anyTo & (1 << index)) !== 0);
      for (const index of indexes) if (!wanting.includes(index)) (group[index] as Destination).pass(until);
      if (wanting.length === 0) continue;
      const destinations = group.map(({ node, sentUntil }) => ({ node, from: sentUntil }));
      const frame = partOf(
        { ...headerOf(this.#options), start, until, destinations, messages: addressed.messages },
        wanting,
      );
      const bytes = bytesOf(frame.messages);
      for (const index of wanting) (group[index] as Destination).sent(until, bytes, nowMs);
      onSent(hop, frame.messages.length);
      outlet.send(hop, frame);
    }
  }
}
