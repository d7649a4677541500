import type { Neighbour } from './neighbour.ts';
import { groupBy, partOf } from './stream/index.ts';
import type { Routes } from './topology/index.ts';
import type { Ack, DataFrame, Datagram } from './wire/index.ts';

export interface ForwarderOptions {
  brokerId: string;
  routes: () => Routes;
  neighbourOf: (peer: string) => Neighbour | undefined;
  /** Handles a frame addressed to this broker, which is `frame.destinations[index]`. */
  onData: (frame: DataFrame, index: number, from: Neighbour) => Promise<void> | undefined;
  onAck: (ack: Ack) => void;
  onDatagram: (datagram: Datagram) => void;
}

/**
 * Forwards frames for other brokers. Each hop splits a frame's destinations by next hop, so at most one copy is in flight to
 * each, even while routes change; the hop limit ends transient loops. A frame is dropped if its link's queue is full, and its
 * origin resends it.
 */
export class Forwarder {
  readonly #options: ForwarderOptions;

  constructor(options: ForwarderOptions) {
    this.#options = options;
  }

  /** Resolves when the messages for this broker have been processed. */
  data(frame: DataFrame, from: Neighbour): Promise<void> | undefined {
    const { brokerId, onData } = this.#options;
    let done: Promise<void> | undefined;
    let isForOthers = false;
    frame.destinations.forEach(({ node }, index) => {
      if (node === brokerId) done = onData(frame, index, from);
      else isForOthers = true;
    });
    if (isForOthers) this.#passOn(frame, from);
    return done;
  }

  ack(ack: Ack): void {
    const { brokerId, onAck } = this.#options;
    if (ack.origin === brokerId) onAck(ack);
    else this.#towards(ack.origin, ack.hopsLeft)?.ack({ ...ack, hopsLeft: ack.hopsLeft - 1 });
  }

  datagram(datagram: Datagram): void {
    const { brokerId, onDatagram } = this.#options;
    if (datagram.to === brokerId) onDatagram(datagram);
    else this.#towards(datagram.to, datagram.hopsLeft)?.datagram({ ...datagram, hopsLeft: datagram.hopsLeft - 1 });
  }

  #passOn(frame: DataFrame, from: Neighbour): void {
    const { brokerId, routes, neighbourOf } = this.#options;
    if (frame.hopsLeft <= 0) {
      from.counters.dropped.hops += frame.messages.length;
      return;
    }
    const hops = groupBy(
      frame.destinations.map(({ node }) => node),
      (node) => (node === brokerId ? undefined : routes().nextHop(node)),
    );
    for (const [hop, indexes] of hops) {
      const neighbour = neighbourOf(hop);
      if (neighbour === undefined) continue;
      const part = filtered(partOf({ ...frame, hopsLeft: frame.hopsLeft - 1 }, indexes), neighbour);
      if (part.isVolatile && part.messages.length === 0) continue;
      if (neighbour.data(part)) neighbour.counters.forwarded += part.messages.length;
      else neighbour.counters.dropped.transit += part.messages.length;
    }
  }

  #towards(node: string, hopsLeft: number): Neighbour | undefined {
    const { routes, neighbourOf } = this.#options;
    const hop = hopsLeft > 0 ? routes().nextHop(node) : undefined;
    return hop === undefined ? undefined : neighbourOf(hop);
  }
}

/** Applies the link's export filters. The frame's range is unchanged, so filtered messages are not resent. */
function filtered(frame: DataFrame, { filters, counters }: Neighbour): DataFrame {
  if (filters.allowsAllExports) return frame;
  const messages = frame.messages.filter(({ topic }) => filters.allowsExport(topic));
  counters.dropped.filtered += frame.messages.length - messages.length;
  return messages.length === frame.messages.length ? frame : { ...frame, messages };
}
