import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { PeerId, StreamListener, TransportCounters } from '../types.ts';
import { CHUNK_BYTES_MAX, type Frame, frameFault, REASON_BYTES_MAX, STREAM_WINDOW_BYTES } from '../wire/index.ts';
import type { Connection } from './connection.ts';

export interface IncomingStreamsOptions {
  peer: PeerId;
  connection: Connection;
  streamsMax: number;
  counters: TransportCounters;
  listenerOf: (channel: string) => StreamListener | undefined;
}

/** The incoming streams of one connection. Each buffers at most one flow-control window of unread bytes. */
export class IncomingStreams {
  readonly #options: IncomingStreamsOptions;
  readonly #streams = new Map<number, IncomingStream>();

  constructor(options: IncomingStreamsOptions) {
    this.#options = options;
  }

  /** Starts receiving a stream. `stampMs` is its send time on the hybrid logical clock, or undefined if that was rejected. */
  begin(
    { stream: id, channel, body: meta }: Extract<Frame, { kind: 'streamBegin' }>,
    stampMs: number | undefined,
  ): void {
    const { peer, counters, listenerOf, streamsMax } = this.#options;
    if (this.#streams.has(id)) throw frameFault(`Duplicate stream id ${id}.`);
    const listener = listenerOf(channel);
    if (listener === undefined) {
      counters.droppedNoListener += 1;
      this.#refuse(id, `no listener on channel ${channel}.`);
      return;
    }
    if (this.#streams.size >= streamsMax) {
      this.#refuse(id, `${streamsMax} streams are already open.`);
      return;
    }
    const stream = new IncomingStream((bytes) => this.#send({ kind: 'streamTaken', stream: id, bytes }));
    this.#streams.set(id, stream);
    void this.#serve(id, stream, () => listener(peer, meta, stream.chunks(), stampMs));
  }

  /** Buffers a chunk of a stream. Chunks of a rejected or failed stream are ignored: the sender has yet to receive the failure. */
  chunk({ stream: id, body }: Extract<Frame, { kind: 'streamChunk' }>): void {
    if (body.length === 0 || body.length > CHUNK_BYTES_MAX)
      throw frameFault(`Invalid chunk length: ${body.length} bytes.`);
    this.#streams.get(id)?.push(body);
  }

  end(id: number): void {
    this.#streams.get(id)?.end();
  }

  abort(id: number): void {
    this.#streams.get(id)?.breakOff('The sender aborted it.');
  }

  /** Fails all incoming streams. Call it when the connection has ended. */
  abortAll(): void {
    for (const stream of this.#streams.values()) stream.breakOff('The connection ended.');
  }

  async #serve(id: number, stream: IncomingStream, listen: () => Promise<void>): Promise<void> {
    const { counters } = this.#options;
    try {
      await listen();
      if (!stream.isRead) throw new LatticeError('RPC_FAILED', 'The stream was not fully read.');
      counters.streamsReceived += 1;
      this.#streams.delete(id);
      this.#send({ kind: 'streamDone', stream: id });
    } catch (error) {
      this.#streams.delete(id);
      this.#refuse(id, error instanceof LatticeError ? error.message : 'internal error in the receiver.');
    }
  }

  #refuse(stream: number, reason: string): void {
    this.#options.counters.streamsFailed += 1;
    const bytes = Buffer.from(reason);
    const fits = bytes.length <= REASON_BYTES_MAX ? reason : "the receiver's reason is too long to send.";
    this.#send({ kind: 'streamFailed', stream, reason: fits });
  }

  #send(frame: Frame): void {
    this.#options.connection.send(frame);
  }
}

class IncomingStream {
  readonly #onTaken: (bytes: number) => void;
  readonly #held: Buffer[] = [];
  #heldBytes = 0;
  #isEnded = false;
  #broken: LatticeError | undefined;
  #wake: () => void = () => {};
  isRead = false;

  constructor(onTaken: (bytes: number) => void) {
    this.#onTaken = onTaken;
  }

  push(chunk: Buffer): void {
    if (this.#isEnded || this.#heldBytes + chunk.length > STREAM_WINDOW_BYTES) {
      throw frameFault('Stream data after its end or beyond its flow-control window.');
    }
    this.#held.push(chunk);
    this.#heldBytes += chunk.length;
    this.#wake();
  }

  end(): void {
    this.#isEnded = true;
    this.#wake();
  }

  breakOff(detail: string): void {
    this.#broken = new LatticeError('RPC_UNREACHABLE', `A stream was interrupted. ${detail}`);
    this.#wake();
  }

  async *chunks(): AsyncGenerator<Buffer> {
    for (;;) {
      if (this.#broken !== undefined) throw this.#broken;
      const chunk = this.#held.shift();
      if (chunk !== undefined) {
        this.#heldBytes -= chunk.length;
        this.#onTaken(chunk.length);
        yield chunk;
      } else if (this.#isEnded) {
        this.isRead = true;
        return;
      } else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }
}
