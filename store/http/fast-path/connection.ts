import type { Socket } from 'node:net';
import { release } from '../../../core/bytes/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { Engine } from '../../engine/index.ts';
import { BUSY } from '../body-room.ts';
import type { WriteAnswer, WriteTarget } from '../write.ts';
import { type PlainHead, plainHead } from './head.ts';
import { responseTo } from './response.ts';

/** Where the bodies of a sender go. */
export interface Destination {
  target: WriteTarget;
  store: Pick<Engine, 'write'>;
}

export interface FastPathServices {
  clock: Clock;
  /** Undefined when the HTTP server has to answer. */
  authorize(head: PlainHead): Promise<Destination | undefined>;
  /** Room for a body that is still coming; returns what gives it back, or undefined when there is none. */
  reserve(bytes: number): (() => void) | undefined;
  write(destination: Destination, body: Buffer): Promise<WriteAnswer>;
  /** The connection is closed, or the HTTP server's. */
  left(): void;
  serve(socket: Socket): void;
}

/** A head as it was sent before, with what it came to: a sender repeats itself, but for the length. */
interface KnownHead {
  contentLength: number;
  destination: Destination;
}

/** A body of which a part has come. */
interface Gathering {
  body: Buffer;
  filled: number;
  destination: Destination;
  giveBack(): void;
}

const HEAD_END = '\r\n\r\n';
const METHOD = 'POST /write?';
/** A longer head is for the HTTP server, as is one that does not come at once. */
const HEAD_BYTES_MAX = 4_096;
const HEADS_MAX = 64;
/** What a client sends before it has its answer waits, up to here in memory and beyond in the network. */
const AHEAD_BYTES_MAX = 64 * 1024;
/** As the HTTP server has it. */
const IDLE_MS = 72_000;
const NOTHING = Buffer.alloc(0);

/** One connection: a request at a time, each answered before the next is looked at. */
export class FastPathConnection {
  readonly #socket: Socket;
  readonly #services: FastPathServices;
  readonly #heads = new Map<string, KnownHead>();
  /** Bytes that came and were not looked at yet. */
  #rest: Buffer = NOTHING;
  #gathering: Gathering | undefined;
  #isBusy = false;
  #isClosing = false;

  constructor(socket: Socket, services: FastPathServices) {
    this.#socket = socket;
    this.#services = services;
    socket.setNoDelay(true);
    socket.setTimeout(IDLE_MS);
    socket.on('data', this.#onData).on('end', this.#onEnd).on('close', this.#onClose);
    socket.on('timeout', this.#onFault).on('error', this.#onFault);
  }

  /** Closes when the request under way is answered. */
  close(): void {
    this.#isClosing = true;
    if (!this.#isBusy) this.#socket.destroy();
  }

  readonly #onFault = (): void => {
    this.#socket.destroy();
  };

  /** Sockets of an HTTP server stay half open when the other side has ended: without this, until they have been idle for long enough. */
  readonly #onEnd = (): void => {
    if (!this.#isBusy) this.#socket.end();
  };

  readonly #onClose = (): void => {
    this.#gathering?.giveBack();
    this.#gathering = undefined;
    this.#services.left();
  };

  readonly #onData = (chunk: Buffer): void => {
    if (this.#gathering !== undefined) {
      this.#gather(this.#gathering, chunk);
      return;
    }
    this.#rest = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    if (!this.#isBusy) this.#next();
    else if (this.#rest.length > AHEAD_BYTES_MAX) this.#socket.pause();
  };

  /** Looks at what stands at the beginning of the rest. */
  #next(): void {
    const rest = this.#rest;
    if (rest.length === 0) {
      // Whoever ended while it was busy has its last answer now.
      if (this.#socket.readableEnded) this.#socket.end();
      return;
    }
    const end = rest.toString('latin1', 0, METHOD.length) === METHOD ? rest.indexOf(HEAD_END) : -1;
    if (end < 0 || end > HEAD_BYTES_MAX) {
      this.#leave();
      return;
    }
    const text = rest.toString('latin1', 0, end);
    const known = this.#heads.get(text);
    if (known === undefined) this.#meet(text);
    else this.#read(known, end + HEAD_END.length);
  }

  /** Finds out what a head asks for, and whether its sender may. */
  #meet(text: string): void {
    const head = plainHead(text);
    if (head === undefined) {
      this.#leave();
      return;
    }
    this.#isBusy = true;
    this.#services.authorize(head).then((destination) => {
      this.#isBusy = false;
      if (this.#socket.destroyed) return;
      if (destination === undefined) {
        this.#leave();
        return;
      }
      if (this.#heads.size >= HEADS_MAX) this.#heads.clear();
      const known = { contentLength: head.contentLength, destination };
      this.#heads.set(text, known);
      this.#read(known, text.length + HEAD_END.length);
    }, this.#onFault);
  }

  #read({ contentLength, destination }: KnownHead, start: number): void {
    const end = start + contentLength;
    if (this.#rest.length >= end) {
      const body = this.#rest.subarray(start, end);
      this.#rest = this.#rest.subarray(end);
      this.#write(destination, body);
      return;
    }
    const giveBack = this.#services.reserve(contentLength);
    if (giveBack === undefined) {
      this.#socket.end(responseTo(BUSY, this.#services.clock.wallMs()), 'latin1');
      return;
    }
    const gathering = { body: Buffer.allocUnsafeSlow(contentLength), filled: 0, destination, giveBack };
    this.#gathering = gathering;
    this.#gather(gathering, this.#rest.subarray(start));
    this.#socket.resume();
  }

  #gather(gathering: Gathering, chunk: Buffer): void {
    const { body, destination, giveBack } = gathering;
    const copied = chunk.copy(body, gathering.filled);
    gathering.filled += copied;
    this.#rest = copied < chunk.length ? chunk.subarray(copied) : NOTHING;
    if (copied === chunk.length) release(chunk);
    if (gathering.filled < body.length) return;
    this.#gathering = undefined;
    giveBack();
    this.#write(destination, body);
  }

  #write(destination: Destination, body: Buffer): void {
    this.#isBusy = true;
    this.#services.write(destination, body).then((answer) => {
      release(body);
      this.#isBusy = false;
      if (this.#socket.destroyed) return;
      const response = responseTo(answer, this.#services.clock.wallMs());
      if (this.#isClosing) this.#socket.end(response, 'latin1');
      // Whoever does not read its answers gets no more of them.
      else if (this.#socket.write(response, 'latin1')) this.#goOn();
      else this.#socket.once('drain', () => this.#goOn());
    }, this.#onFault);
  }

  #goOn(): void {
    if (this.#socket.isPaused()) this.#socket.resume();
    this.#next();
  }

  /** From here on the HTTP server has the connection, with what was not answered. */
  #leave(): void {
    const socket = this.#socket;
    if (this.#isClosing) {
      socket.destroy();
      return;
    }
    socket
      .off('data', this.#onData)
      .off('end', this.#onEnd)
      .off('close', this.#onClose)
      .off('timeout', this.#onFault)
      .off('error', this.#onFault);
    socket.setTimeout(0);
    socket.pause();
    socket.unshift(this.#rest);
    this.#services.left();
    this.#services.serve(socket);
    socket.resume();
  }
}
