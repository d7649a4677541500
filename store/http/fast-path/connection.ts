import type { Socket } from 'node:net';
import { release } from '../../../core/base/bytes/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { Engine } from '../../engine/index.ts';
import { BUSY } from '../body-budget.ts';
import type { WriteAnswer } from '../errors.ts';
import type { WriteTarget } from '../write.ts';
import { type PlainHead, plainHead } from './head.ts';
import { responseTo } from './response.ts';

export interface Destination {
  account: string;
  target: WriteTarget;
  store: Pick<Engine, 'write'>;
}

export interface FastPathServices {
  clock: Clock;
  /** Resolves with the write's destination, or with undefined to hand the request over to the HTTP server. */
  authorize(head: PlainHead): Promise<Destination | undefined>;
  /** Reserves memory for an incoming body. Returns a release function, or undefined if over budget. */
  reserve(account: string, bytes: number): (() => void) | undefined;
  write(destination: Destination, body: Buffer): Promise<WriteAnswer>;
  /** Called when the connection closes or is handed to the HTTP server. */
  left(): void;
  serve(socket: Socket): void;
}

/** A cached, authorized request head (request line and headers). A sender's heads differ only in Content-Length. */
interface KnownHead {
  contentLength: number;
  destination: Destination;
}

interface Gathering {
  body: Buffer;
  filled: number;
  destination: Destination;
  unreserve(): void;
}

const HEAD_END = '\r\n\r\n';
const METHOD = 'POST /write?';
/** Requests whose headers are longer than this, or arrive in fragments, go to the HTTP server. */
const HEAD_BYTES_MAX = 4_096;
const HEADS_MAX = 64;
/** Pipelined bytes buffered before the socket is paused. */
const AHEAD_BYTES_MAX = 64 * 1024;
/** Matches Fastify's keep-alive timeout. */
const IDLE_MS = 72_000;
const NOTHING = Buffer.alloc(0);

export class FastPathConnection {
  readonly #socket: Socket;
  readonly #services: FastPathServices;
  readonly #heads = new Map<string, KnownHead>();
  /** Received but unparsed bytes. */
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

  /** Closes after responding to the request in flight. */
  close(): void {
    this.#isClosing = true;
    if (!this.#isBusy) this.#socket.destroy();
  }

  readonly #onFault = (): void => {
    this.#socket.destroy();
  };

  /** Ends the socket when the client does; a half-open connection would otherwise linger until the idle timeout. */
  readonly #onEnd = (): void => {
    if (!this.#isBusy) this.#socket.end();
  };

  readonly #onClose = (): void => {
    this.#gathering?.unreserve();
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

  #next(): void {
    const rest = this.#rest;
    if (rest.length === 0) {
      // Ends the socket if the client half-closed during a request, now that its last response is sent.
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

  /** Parses and authorizes a request line and headers that are not cached yet. */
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
    const unreserve = this.#services.reserve(destination.account, contentLength);
    if (unreserve === undefined) {
      this.#socket.end(responseTo(BUSY, this.#services.clock.wallMs()), 'latin1');
      return;
    }
    const gathering = { body: Buffer.allocUnsafeSlow(contentLength), filled: 0, destination, unreserve };
    this.#gathering = gathering;
    this.#gather(gathering, this.#rest.subarray(start));
    this.#socket.resume();
  }

  #gather(gathering: Gathering, chunk: Buffer): void {
    const { body, destination } = gathering;
    const copied = chunk.copy(body, gathering.filled);
    gathering.filled += copied;
    this.#rest = copied < chunk.length ? chunk.subarray(copied) : NOTHING;
    if (copied === chunk.length) release(chunk);
    if (gathering.filled < body.length) return;
    this.#gathering = undefined;
    gathering.unreserve();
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
      // Backpressure: stop reading requests until the client reads its responses.
      else if (this.#socket.write(response, 'latin1')) this.#goOn();
      else this.#socket.once('drain', () => this.#goOn());
    }, this.#onFault);
  }

  #goOn(): void {
    if (this.#socket.isPaused()) this.#socket.resume();
    this.#next();
  }

  /** Hands the connection and its unanswered bytes to the HTTP server for good. */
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
