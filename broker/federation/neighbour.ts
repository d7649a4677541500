import { LatticeError } from '../../core/base/errors/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { encodedBytes } from '../properties/index.ts';
import type { LinkCounters, LinkLimits } from './limits.ts';
import type { LinkFilters } from './link-filters.ts';
import {
  type Ack,
  type ControlFrame,
  DataDecoder,
  DataEncoder,
  type DataFrame,
  type Datagram,
  decodeAck,
  decodeControl,
  decodeCredit,
  decodeDatagram,
  encodeAck,
  encodeControl,
  encodeCredit,
  encodeDatagram,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  type Frame,
  linkProtocolError,
} from './wire/index.ts';

export interface NeighbourEvents {
  /** Resolves when the frame is durable or forwarded. */
  onData(neighbour: Neighbour, frame: DataFrame): Promise<void> | undefined;
  onAck(neighbour: Neighbour, ack: Ack): void;
  onDatagram(neighbour: Neighbour, datagram: Datagram): void;
  onControl(neighbour: Neighbour, frame: ControlFrame): void;
  /** Handles frames of the retained-message comparison. */
  onRetained(neighbour: Neighbour, frame: Frame): Promise<void>;
  /** The data queue has room again. */
  onRoom(neighbour: Neighbour): void;
  /** Reads this broker's hybrid logical clock, which is sent in PING. */
  stampMs(): number;
  observeStampMs(stampMs: number, peer: string): void;
}

export interface NeighbourOptions {
  peer: string;
  limits: LinkLimits;
  counters: LinkCounters;
  filters: LinkFilters;
  clock: Clock;
  compression: { compresses: boolean; accepts: readonly string[] };
  events: NeighbourEvents;
  send: (frame: Buffer) => void;
  writableBytes: () => number;
  /** Closes the connection; called at most once. */
  fail: (error: LatticeError) => void;
}

/** Above this socket buffer size, data is queued here so that control frames can overtake it. */
const SOCKET_BYTES_MAX = 256 * 1024;
/** Any frame keeps the link alive, so a link in use pings only once in this many keepalive intervals, to measure the round trip. */
const BUSY_PING_INTERVALS = 5;
const CREDIT_SHARE = 4;
/** Hard limit on the socket buffer, for frames exempt from flow control. */
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;
/** Queue limit for retained-comparison frames. The next comparison recovers any excess. */
const BULK_BYTES_MAX = 64 * 1024 * 1024;

/**
 * The link protocol for one connection after its handshake, independent of sockets and routes. Data is sent within the credit
 * granted by the peer; control frames and acknowledgements are sent immediately.
 */
export class Neighbour {
  readonly #options: NeighbourOptions;
  readonly #encoder: DataEncoder;
  readonly #decoder = new DataDecoder();
  #queue: { frame: DataFrame; bytes: number }[] = [];
  #queuedBytes = 0;
  #bulk: Buffer[] = [];
  #bulkBytes = 0;
  /** Data bytes that the peer still accepts. */
  #credit = 0;
  /** Flow control: received bytes for which the peer has not been given new credit yet. */
  #uncredited = 0;
  #consumed = 0;
  #isOver = false;
  #receivedAtMs: number;
  #tickedAtMs: number;
  /** Whether the last timer tick was late because this process stalled, and so skipped the check for a silent peer. */
  #wasStalled = false;
  #pingedAtMs: number;
  /** When the last frame was sent, approximated by the time of the preceding tick. */
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #pingId = 0;
  #roundTripMs: number | undefined;

  constructor(options: NeighbourOptions) {
    this.#options = options;
    this.#encoder = new DataEncoder(options.compression);
    this.#receivedAtMs = options.clock.monotonicMs();
    this.#pingedAtMs = this.#receivedAtMs;
    this.#tickedAtMs = this.#receivedAtMs;
  }

  get peer(): string {
    return this.#options.peer;
  }

  get filters(): LinkFilters {
    return this.#options.filters;
  }

  get counters(): LinkCounters {
    return this.#options.counters;
  }

  get roundTripMs(): number | undefined {
    return this.#roundTripMs;
  }

  get creditBytes(): number {
    return this.#credit;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  get hasRoom(): boolean {
    return !this.#isOver && this.#queuedBytes < this.#options.limits.batchBytes;
  }

  start(): void {
    this.#send(encodeCredit(this.#options.limits.creditBytes));
    this.#ping();
  }

  stop(): void {
    this.#isOver = true;
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#bulk = [];
    this.#bulkBytes = 0;
  }

  control(frame: ControlFrame): void {
    this.#send(encodeControl(frame));
  }

  ack(ack: Ack): void {
    this.#send(encodeAck(ack));
  }

  datagram(datagram: Datagram): void {
    this.#send(encodeDatagram(datagram));
  }

  bulk(frames: readonly Buffer[]): void {
    for (const frame of frames) {
      if (this.#bulkBytes + frame.length > BULK_BYTES_MAX) break;
      this.#bulk.push(frame);
      this.#bulkBytes += frame.length;
    }
    this.#pump();
  }

  /** Returns false, and drops the frame, if the queue is full. */
  data(frame: DataFrame): boolean {
    const bytes = weightOf(frame);
    if (this.#isOver || this.#queuedBytes + bytes > this.#options.limits.queueBytesMax) return false;
    this.#queue.push({ frame, bytes });
    this.#queuedBytes += bytes;
    this.#pump();
    return true;
  }

  onDrain(): void {
    this.#pump();
  }

  onTick(): void {
    if (this.#isOver) return;
    const { limits, clock } = this.#options;
    const nowMs = clock.monotonicMs();
    // A late tick means that this process stalled. Timers run before socket reads, so wait one more tick before declaring the
    // peer silent.
    this.#wasStalled = !this.#wasStalled && nowMs - this.#tickedAtMs > limits.keepAliveMs;
    this.#tickedAtMs = nowMs;
    if (nowMs - this.#receivedAtMs >= limits.silenceMsMax && !this.#wasStalled) {
      this.#fail(new LatticeError('LINK_DOWN', `No data received for ${Math.round(nowMs - this.#receivedAtMs)} ms.`));
    } else if (
      nowMs - this.#sentAtMs >= limits.keepAliveMs ||
      nowMs - this.#pingedAtMs >= BUSY_PING_INTERVALS * limits.keepAliveMs
    ) {
      this.#ping();
    }
  }

  /** Call on any received bytes, even a partial frame. */
  onActivity(): void {
    this.#receivedAtMs = this.#options.clock.monotonicMs();
  }

  /** Never throws: a protocol error closes the connection. */
  onFrame(frame: Frame): void {
    if (this.#isOver) return;
    this.onActivity();
    this.#options.counters.bytesReceived += frame.body.length;
    try {
      this.#take(frame);
    } catch (error) {
      this.#fail(error);
    }
  }

  #take(frame: Frame): void {
    const { events } = this.#options;
    const { kind, body } = frame;
    switch (kind) {
      case 'data':
        this.#onData(body);
        return;
      case 'ack':
        events.onAck(this, decodeAck(body));
        return;
      case 'credit':
        this.#credit += decodeCredit(body);
        this.#pump();
        return;
      case 'datagram':
        events.onDatagram(this, decodeDatagram(body));
        return;
      case 'control':
        this.#onControl(decodeControl(body));
        return;
      default:
        events.onRetained(this, frame).catch((error: unknown) => this.#fail(error));
    }
  }

  #onData(body: Buffer): void {
    const { limits, events } = this.#options;
    const bytes = body.length + FRAME_HEADER_BYTES;
    this.#uncredited += bytes;
    if (this.#uncredited > limits.creditBytes + FRAME_BYTES_MAX) {
      throw linkProtocolError(
        `Received ${this.#uncredited} bytes with a flow-control credit of ${limits.creditBytes}.`,
      );
    }
    const done = events.onData(this, this.#decoder.decode(body));
    if (done === undefined) {
      this.#consume(bytes);
      return;
    }
    done.then(
      () => this.#consume(bytes),
      (error: unknown) => this.#fail(error),
    );
  }

  #onControl(frame: ControlFrame): void {
    const { events, clock } = this.#options;
    switch (frame.type) {
      case 'ping':
        events.observeStampMs(frame.hlcMs, this.peer);
        this.control({ type: 'pong', id: frame.id, hlcMs: events.stampMs() });
        return;
      case 'pong':
        events.observeStampMs(frame.hlcMs, this.peer);
        if (frame.id === this.#pingId) this.#roundTripMs = clock.monotonicMs() - this.#pingedAtMs;
        return;
      case 'refuse':
        throw new LatticeError(frame.code, `The remote broker closed the link: ${frame.reason}`);
      case 'hello':
      case 'challenge':
      case 'auth':
      case 'welcome':
        throw linkProtocolError(`Unexpected "${frame.type}" frame.`);
      default:
        events.onControl(this, frame);
    }
  }

  #consume(bytes: number): void {
    this.#consumed += bytes;
    if (this.#isOver || this.#consumed < this.#options.limits.creditBytes / CREDIT_SHARE) return;
    this.#uncredited -= this.#consumed;
    this.#send(encodeCredit(this.#consumed));
    this.#consumed = 0;
  }

  #pump(): void {
    const { writableBytes, events } = this.#options;
    const hadRoom = this.hasRoom;
    let sent = 0;
    while (sent < this.#queue.length && this.#credit > 0 && !this.#isOver && writableBytes() < SOCKET_BYTES_MAX) {
      const { frame, bytes } = this.#queue[sent++] as { frame: DataFrame; bytes: number };
      this.#queuedBytes -= bytes;
      const encoded = this.#encode(frame);
      if (encoded === undefined) continue;
      this.#credit -= encoded.length;
      this.#send(encoded);
    }
    if (sent > 0) this.#queue.splice(0, sent);
    while (this.#bulk.length > 0 && writableBytes() < SOCKET_BYTES_MAX) {
      const frame = this.#bulk.shift() as Buffer;
      this.#bulkBytes -= frame.length;
      this.#send(frame);
    }
    if (!hadRoom && this.hasRoom) events.onRoom(this);
  }

  #ping(): void {
    this.#pingId += 1;
    this.#pingedAtMs = this.#options.clock.monotonicMs();
    this.control({ type: 'ping', id: this.#pingId, hlcMs: this.#options.events.stampMs() });
  }

  /** Drops an oversized frame instead of failing the link, so that only its origin is affected. */
  #encode(frame: DataFrame): Buffer | undefined {
    try {
      return this.#encoder.encode(frame);
    } catch {
      this.#options.counters.dropped.transit += frame.messages.length;
      return undefined;
    }
  }

  #send(frame: Buffer): void {
    if (this.#isOver) return;
    if (this.#options.writableBytes() > OUTPUT_BYTES_MAX) {
      this.#fail(
        new LatticeError('LINK_DOWN', `The remote broker is not reading; ${OUTPUT_BYTES_MAX} bytes are queued.`),
      );
      return;
    }
    this.#options.counters.bytesSent += frame.length;
    this.#sentAtMs = this.#tickedAtMs;
    this.#options.send(frame);
  }

  #fail(cause: unknown): void {
    if (this.#isOver) return;
    this.stop();
    this.#options.fail(
      cause instanceof LatticeError ? cause : new LatticeError('INTERNAL', 'Unexpected link error.', { cause }),
    );
  }
}

function weightOf({ messages, destinations }: DataFrame): number {
  let bytes = 64 * destinations.length;
  for (const { topic, payload, properties, shares = [] } of messages) {
    bytes += topic.length + payload.length + encodedBytes(properties) + 8;
    for (const { filter } of shares) bytes += filter.length;
  }
  return bytes;
}
