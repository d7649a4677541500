import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { nextTurn } from '../../core/base/structures/index.ts';
import type { SharedRead } from '../mqtt/server/index.ts';

export const HEAD_BYTES_MAX = 16 * 1_024;
const NEWLINE = 0x0a;
const REQUEST_LINE = /^([A-Z]+) (.*) (HTTP\/1\.[01])\s*$/s;

/**
 * One client's bytes, for Node's HTTP server. The target is cut out of the request line, because stations send ones that the
 * parser refuses: without a leading slash, or with spaces. That also keeps the token out of the parser's errors.
 */
export class RequestStream extends Duplex {
  target = '';
  readonly #socket: Socket;
  /** The request line so far; undefined once it is complete. */
  #line: Buffer | undefined = Buffer.alloc(0);

  constructor({ socket, onChunk }: SharedRead, first: Buffer) {
    super();
    this.#socket = socket;
    // A client may close its side after the request, and still waits for the response.
    socket.allowHalfOpen = true;
    socket.once('close', () => this.destroy());
    onChunk((chunk) => this.#take(chunk));
    this.#take(first);
  }

  #take(chunk: Buffer): void {
    // Pause after each chunk; `_read` resumes the socket in a later turn of the event loop. Uploads thus take turns, one read per turn, so
    // that many large ones do not delay the PUBACKs to MQTT clients.
    this.#socket.pause();
    // After responding, read and discard the rest of the request. Closing with unread bytes would reset the connection, and the client
    // could lose the response.
    if (this.writableEnded || this.destroyed) {
      this._read();
      return;
    }
    let bytes = Buffer.concat(this.#line === undefined ? [chunk] : [this.#line, chunk]);
    if (this.#line !== undefined) {
      const end = bytes.indexOf(NEWLINE);
      this.#line = end < 0 && bytes.length <= HEAD_BYTES_MAX ? bytes : undefined;
      if (this.#line !== undefined) {
        this._read();
        return;
      }
      const [, method, target = '', version] =
        (end <= HEAD_BYTES_MAX && REQUEST_LINE.exec(bytes.toString('utf8', 0, end))) || [];
      this.target = target;
      if (method !== undefined) bytes = Buffer.concat([Buffer.from(`${method} / ${version}\r`), bytes.subarray(end)]);
    }
    this.push(bytes);
  }

  override _read(): void {
    void nextTurn().then(() => this.#socket.resume());
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    this.#socket.write(chunk, done);
  }

  override _final(done: () => void): void {
    this.#socket.end(done);
    this._read();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#socket.destroySoon();
    done(error);
  }
}

/** The token and the query string of a request target, in the forms that stations send. */
export function parseTarget(target: string): { token: string | undefined; query: string } {
  const inPath = /(?:^|\/)in\/([\da-f]{32})/.exec(target);
  const token = inPath?.[1] ?? /PASSWORD=([\da-f]{32})(?:&|$)/i.exec(target)?.[1];
  const rest = inPath === null ? target : target.slice(inPath.index + inPath[0].length);
  // Stations append their fields to the configured path, whether or not it ends in `?`.
  return { token, query: rest.replace(/^[^=]*$|^[^=&?]*\?+|^[^=&]*(?:\/|\.php)/, '') };
}
