import type { Logger } from 'pino';
import { messageOf } from '../../core/base/errors/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import type { DurableLog } from '../../core/base/wal/index.ts';
import { isForked, type Runs } from '../../core/protocol/index.ts';
import {
  type Ack,
  checksumBefore,
  DATA,
  DATA_HEADER_BYTES,
  encode,
  frame,
  type Network,
  type Open,
} from './protocol.ts';

/** The origin's journal and state. */
export interface Source {
  readonly log: DurableLog;
  /** The broker's runs (starts) that wrote this journal. The last is the current process. */
  readonly runs: Runs;
  incarnation(): string;
  /** Called when a holder has records of this incarnation that the journal lacks. */
  onRollback(holder: string): void;
  /** The oldest position that the feed, an outgoing stream or a checkpoint taken now needs. */
  neededFrom(): Promise<number>;
  /** The position from which the origin's own checkpoint replays. */
  replayFrom(): number;
  /** The position after the last record that has taken effect. */
  applied(): number;
  /** Encodes the state while it keeps changing. Replay starts at `applied()` as of the first chunk. */
  checkpoint(): Iterator<Buffer>;
}

export interface ShipperOptions {
  holder: string;
  source: Source;
  /** The journal's end when the broker started. */
  startEnd: number;
  network: Network;
  random: Random;
  log: Logger;
  windowBytesMax: number;
}

interface Stream extends Omit<NonNullable<Ack['stream']>, 'isOver'> {
  incarnation: string;
  sent: number;
  /** The position of the next record to send; undefined until the stream is open. */
  next?: number | undefined;
  /** Ticks in which the holder received none of the bytes in flight. */
  stalled: number;
  trimmed: number;
  checkpoint?: { chunks: Iterator<Buffer>; from: number } | undefined;
  /** A checkpoint that is sent but not yet confirmed, and the stream offset at which it ends. */
  unconfirmed?: { from: number; offset: number } | undefined;
  isPumping: boolean;
}

const DATAGRAM_BYTES = 192 * 1_024;
const STALLED_TICKS_MAX = 3;
const RETRY_TICKS = 4;

/** Sends the journal to one holder. */
export class Shipper {
  readonly #options: ShipperOptions;
  /** Whether the peer should have a copy. If not, the origin requests deletion of its copy. */
  isWanted = false;
  /** The holder's last response. */
  ack: Ack | undefined;
  /** The records below this position are synced in a complete copy. Undefined unless the holder has confirmed the stream. */
  copied: number | undefined;
  #stream: Stream | undefined;
  #until = 0;
  #checkpointFrom = -1;
  #pauseTicks = 0;
  /**
   * An incarnation that is being replaced after a restore. No new copy of the journal is started under this incarnation, since the holder
   * would soon mistake that copy for a lost broker's.
   */
  #rolledBack: string | undefined;

  constructor(options: ShipperOptions) {
    this.#options = options;
  }

  /** Sends the records that are synced by now. */
  flush(): void {
    this.#until = this.#options.source.log.durablePosition;
    if (this.#stream !== undefined) void this.#run(this.#stream, (stream) => this.#pump(stream));
  }

  reset(): void {
    this.#stream = undefined;
    this.copied = undefined;
  }

  tick(): void {
    const stream = this.#stream;
    this.#pauseTicks -= 1;
    if (stream === undefined) return;
    stream.stalled = stream.received < stream.sent ? stream.stalled + 1 : 0;
    const isOutdated = !this.isWanted || stream.incarnation !== this.#options.source.incarnation();
    if (stream.stalled > STALLED_TICKS_MAX || isOutdated) this.reset();
  }

  onAck(ack: Ack): void {
    const stream = this.#stream;
    // `isWanted` was decided from the previous response, so a copy that is new in this one may yet be needed.
    const isSurplus = this.ack?.copy !== undefined && ack.copy !== undefined;
    this.ack = ack;
    if (this.#rolledBack !== undefined && this.#rolledBack !== this.#options.source.incarnation()) {
      this.#rolledBack = undefined;
      this.#pauseTicks = 0;
    }
    if (stream === undefined) {
      if (this.#pauseTicks <= 0 && (this.isWanted || isSurplus)) this.#begin(ack);
    } else if (ack.stream?.id === stream.id && !ack.stream.isOver) this.#advance(stream, ack.stream, ack.copy);
    else if (ack.stream?.id === stream.id || stream.received > 0) {
      this.reset();
      if (ack.fault !== undefined) this.#pauseTicks = RETRY_TICKS;
    }
  }

  #advance(stream: Stream, { received, done }: NonNullable<Ack['stream']>, copy: Ack['copy']): void {
    if (received > stream.received) stream.stalled = 0;
    stream.received = Math.max(stream.received, received);
    stream.done = Math.max(stream.done, done);
    if (stream.unconfirmed !== undefined && done >= stream.unconfirmed.offset) {
      this.#checkpointFrom = stream.unconfirmed.from;
      stream.unconfirmed = undefined;
    }
    // Until the holder has processed the first frame, it describes a copy that may be of another journal.
    if (done > 0 && copy?.isComplete) this.copied = copy.end;
    void this.#run(stream, (current) => this.#pump(current));
  }

  #begin({ copy }: Ack): void {
    const { source, random } = this.#options;
    const incarnation = source.incarnation();
    const id = random.next();
    this.#stream = { id, incarnation, sent: 0, received: 0, done: 0, stalled: 0, trimmed: 0, isPumping: false };
    void this.#run(this.#stream, async (stream) => {
      const action = await this.#judge(copy, incarnation);
      const isRollback = action === 'end' && copy?.incarnation === incarnation;
      if (isRollback) {
        this.#rolledBack = incarnation;
        this.#pauseTicks = RETRY_TICKS;
        source.onRollback(this.#options.holder);
      }
      const from = action === 'continue' ? copy?.end : await this.#seedFrom();
      if (action !== 'continue' || !copy?.isComplete) this.#checkpointFrom = -1;
      const isSent = this.isWanted && !isRollback;
      const open = { incarnation, runs: source.runs, action, judged: copy?.end, ...(isSent && { from }) };
      this.#send(stream, frame('open', encode(open)));
      if (isSent) stream.next = from;
      this.#until = source.log.durablePosition;
      await this.#pump(stream);
    });
  }

  /** A copy is continued only if its last record is in this journal, which proves that it is a prefix. */
  async #judge(copy: Ack['copy'], incarnation: string): Promise<Open['action']> {
    const { source, startEnd } = this.#options;
    if (copy === undefined) return 'replace';
    const isOwn = copy.incarnation === incarnation;
    if (copy.end > (isOwn ? source.log.durablePosition : startEnd)) return 'end';
    if (isForked(copy, { runs: source.runs, end: copy.end })) return 'end';
    const checksum = await checksumBefore(source.log, copy.end);
    if (checksum === undefined || copy.checksum === undefined) return isOwn ? 'replace' : 'end';
    if (checksum !== copy.checksum) return 'end';
    return this.isWanted && copy.end >= this.#wholeFrom() ? 'continue' : 'replace';
  }

  async #seedFrom(): Promise<number> {
    // One record earlier, so that the copy has a last record to be recognized by.
    return Math.max((await this.#options.source.neededFrom()) - 1, this.#wholeFrom());
  }

  /** A copy cannot skip positions, so it must start after any damage in the journal. */
  #wholeFrom(): number {
    const { gaps, firstPosition } = this.#options.source.log;
    return Math.max(firstPosition, ...gaps.map(({ toPosition }) => toPosition + 1));
  }

  async #run(stream: Stream, step: (stream: Stream) => Promise<void>): Promise<void> {
    if (stream.isPumping) return;
    stream.isPumping = true;
    try {
      await step(stream);
    } catch (error) {
      stream.isPumping = false;
      if (stream !== this.#stream) return;
      this.#options.log.error(
        { holder: this.#options.holder, reason: messageOf(error) },
        'cannot read the journal for a copy',
      );
      this.reset();
      this.#pauseTicks = RETRY_TICKS;
    }
  }

  /** Records go before checkpoint chunks, so a checkpoint does not delay acknowledgements. */
  async #pump(stream: Stream): Promise<void> {
    const { source, windowBytesMax } = this.#options;
    while (stream === this.#stream && stream.next !== undefined && stream.sent - stream.done < windowBytesMax) {
      if (stream.next < this.#until) {
        const records = await source.log.read(stream.next, Math.min(DATAGRAM_BYTES, windowBytesMax));
        if (stream !== this.#stream) break;
        if (records.at(-1)?.position !== stream.next + records.length - 1) return this.reset();
        stream.next += records.length;
        this.#send(
          stream,
          records.flatMap(({ payload }) => frame('record', payload)),
        );
        if (stream.checkpoint !== undefined) this.#sendCheckpoint(stream, stream.next);
      } else if (!this.#sendCheckpoint(stream, stream.next)) break;
    }
    const keepFrom = Math.min(source.log.firstPosition, this.#checkpointFrom);
    if (stream.next !== undefined && keepFrom > stream.trimmed) {
      stream.trimmed = keepFrom;
      this.#send(stream, frame('trim', Buffer.from(`${keepFrom}`)));
    }
    // Cleared in the same turn as the last check, so that no flush is missed.
    stream.isPumping = false;
  }

  /** Sends a chunk, if the origin has a later checkpoint than the holder. Returns false if there is nothing to do. */
  #sendCheckpoint(stream: Stream, next: number): boolean {
    const { source } = this.#options;
    if (stream.checkpoint === undefined && (stream.unconfirmed || this.#checkpointFrom >= source.replayFrom()))
      return false;
    // A chunk reflects the records applied so far, so the holder must get those first.
    if (next < source.applied()) {
      this.#until = source.log.durablePosition;
      return next < this.#until;
    }
    stream.checkpoint ??= { chunks: source.checkpoint(), from: source.applied() };
    const { done, value } = stream.checkpoint.chunks.next();
    this.#send(stream, done ? frame('checkpointEnd') : frame('checkpoint', value));
    if (!done) return true;
    stream.unconfirmed = { from: stream.checkpoint.from, offset: stream.sent };
    stream.checkpoint = undefined;
    return true;
  }

  #send(stream: Stream, parts: Uint8Array[]): void {
    const { network, holder } = this.#options;
    const bytes = Buffer.concat(parts);
    for (let at = 0; at < bytes.length && stream === this.#stream; at += DATAGRAM_BYTES) {
      const datagram = Buffer.concat([Buffer.alloc(DATA_HEADER_BYTES), bytes.subarray(at, at + DATAGRAM_BYTES)]);
      datagram.writeDoubleBE(stream.id, 0);
      datagram.writeDoubleBE(stream.sent, 8);
      stream.sent += datagram.length - DATA_HEADER_BYTES;
      network.send(holder, DATA, datagram);
    }
  }
}
