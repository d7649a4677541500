import type { LinkCounters } from '../limits.ts';
import type { LinkFilters } from '../link-filters.ts';
import type { FederatedMessage, FederationPort } from '../port.ts';
import { isForwardable } from '../private-topics.ts';
import type { DataFrame, DataMessage } from '../wire/index.ts';
import { isPositionQuery } from './frame.ts';

export interface InflowOptions {
  port: FederationPort;
  /** The origin's advertised incarnation, if known. */
  incarnationOf: (origin: string) => string | undefined;
  /** Reports this broker's position to an origin; `isRewind` requests a resend from there. */
  acknowledge: (origin: string, incarnation: string, acceptedUntil: number, isRewind: boolean) => void;
}

/** The receive state for one incarnation of an origin. */
interface Stream {
  incarnation: string;
  /** Records below this position were passed to the broker. */
  taken: number;
  /** Frames that the broker has not yet accepted or rejected. */
  pending: number;
  /** The broker rejected a frame and therefore all later ones, so they must be requested again. */
  isRefused: boolean;
  /** A frame was discarded because of a gap before it. */
  hasMissed: boolean;
  /** The position from which a resend was last requested, to avoid repeating the request. */
  rewoundAt: number;
}

/**
 * Receives other brokers' streams. A frame is accepted only if it continues the previous one, which preserves each origin's order
 * across route changes and detects duplicates by position.
 */
export class Inflow {
  readonly #options: InflowOptions;
  readonly #streams = new Map<string, Stream>();
  #settling: Promise<unknown> = Promise.resolve();

  constructor(options: InflowOptions) {
    this.#options = options;
  }

  /** `index` is this broker's place among the frame's destinations. Resolves when the frame is processed. */
  onFrame(frame: DataFrame, index: number, filters: LinkFilters, counters: LinkCounters): Promise<void> | undefined {
    const { port, incarnationOf } = this.#options;
    if (isPositionQuery(frame)) {
      port.onPositionQuery?.(frame.origin);
      this.#onAsk(frame.origin, frame.incarnation);
      return undefined;
    }
    const all = messagesFor(frame, index, port.brokerId);
    const messages = all.filter(({ topic }) => isForwardable(topic) && filters.allowsImport(topic));
    counters.dropped.filtered += all.length - messages.length;
    if (frame.isVolatile) {
      counters.received += messages.length;
      port.acceptVolatile(messages, frame.origin);
      return undefined;
    }
    // Ignore a late frame from the origin's previous incarnation (journal id), which would overwrite the current stream position.
    if (frame.incarnation !== incarnationOf(frame.origin)) return undefined;
    const taken = this.#take(frame, frame.destinations[index]?.from ?? 0, messages, counters);
    // Discard the result of all(), or it would retain every earlier result.
    if (taken !== undefined) this.#settling = Promise.all([this.#settling, taken]).then(() => {});
    return taken;
  }

  async settled(): Promise<void> {
    await this.#settling;
  }

  /** Answers a position query. The query arrives behind the frames sent before it, so the response covers them. */
  #onAsk(origin: string, incarnation: string): void {
    const stream = this.#streams.get(origin);
    const isPending = stream?.incarnation === incarnation && stream.pending > 0;
    this.#acknowledge(origin, incarnation, !isPending);
  }

  #take(
    { origin, incarnation, start, until }: DataFrame,
    from: number,
    messages: readonly FederatedMessage[],
    counters: LinkCounters,
  ): Promise<void> | undefined {
    const stream = this.#streamOf(origin, incarnation);
    if (stream.isRefused) return undefined;
    if (until <= stream.taken) {
      counters.duplicates += messages.length;
      if (stream.pending === 0) this.#acknowledge(origin, incarnation, false);
      return undefined;
    }
    if (from > stream.taken || start < stream.taken) {
      if (start < stream.taken) counters.duplicates += messages.length;
      stream.hasMissed = true;
      // The broker may have more than this stream brought, from a stand-in's copy of the origin's journal.
      const accepted = this.#options.port.acceptedUntil(origin, incarnation);
      if (stream.pending === 0 && stream.rewoundAt !== accepted) this.#askAgain(origin, stream);
      return undefined;
    }
    stream.taken = until;
    stream.hasMissed = false;
    counters.received += messages.length;
    return this.#hand(origin, stream, until, messages);
  }

  async #hand(origin: string, stream: Stream, until: number, messages: readonly FederatedMessage[]): Promise<void> {
    const { port } = this.#options;
    const { incarnation } = stream;
    stream.pending += 1;
    try {
      await port.accept(messages, { origin, incarnation, until });
    } catch {
      // The broker has already logged why it rejected the batch.
      stream.isRefused = true;
    }
    stream.pending -= 1;
    if (stream.pending === 0 && (stream.isRefused || stream.hasMissed)) this.#askAgain(origin, stream);
    else if (!stream.isRefused) this.#acknowledge(origin, incarnation, false);
  }

  #askAgain(origin: string, stream: Stream): void {
    stream.taken = this.#options.port.acceptedUntil(origin, stream.incarnation);
    stream.rewoundAt = stream.taken;
    stream.isRefused = false;
    stream.hasMissed = false;
    this.#acknowledge(origin, stream.incarnation, true);
  }

  #acknowledge(origin: string, incarnation: string, isRewind: boolean): void {
    const { port, acknowledge } = this.#options;
    acknowledge(origin, incarnation, port.acceptedUntil(origin, incarnation), isRewind);
  }

  #streamOf(origin: string, incarnation: string): Stream {
    let stream = this.#streams.get(origin);
    if (stream?.incarnation !== incarnation) {
      const taken = this.#options.port.acceptedUntil(origin, incarnation);
      stream = { incarnation, taken, pending: 0, isRefused: false, hasMissed: false, rewoundAt: -1 };
      this.#streams.set(origin, stream);
    }
    return stream;
  }
}

function messagesFor(frame: DataFrame, index: number, brokerId: string): FederatedMessage[] {
  const bit = 1 << index;
  const messages: FederatedMessage[] = [];
  for (const message of frame.messages) {
    const shares = message.shares?.filter(({ to }) => to === index);
    const isShared = shares !== undefined && shares.length > 0;
    if ((message.to & bit) === 0 && !isShared) continue;
    messages.push(federatedMessageOf(message, (message.to & bit) !== 0, isShared ? shares : undefined, brokerId));
  }
  return messages;
}

function federatedMessageOf(
  { topic, payload, qos, retain, stamp, sequence, isFed, properties }: DataMessage,
  isPlain: boolean,
  shares: DataMessage['shares'],
  broker: string,
): FederatedMessage {
  const message: FederatedMessage = { topic, payload, qos, retain };
  if (properties !== undefined) message.properties = properties;
  if (stamp !== undefined) message.stamp = stamp;
  if (sequence !== undefined) message.sequence = sequence;
  if (shares !== undefined) message.shares = shares.map(({ filter }) => ({ filter, broker }));
  if (isFed) message.isFed = true;
  if (!isPlain) message.isForShareOnly = true;
  return message;
}
