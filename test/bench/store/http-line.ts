import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

const HEAD_END = Buffer.from('\r\n\r\n');
const STORED = Buffer.from('HTTP/1.1 204');

/** A minimal HTTP connection for sequential writes. At one point per request, a full client would be the bottleneck. */
export class HttpLine {
  readonly #socket: Socket;
  readonly #head: string;
  #answered: (() => void) | undefined;
  #failed: ((error: Error) => void) | undefined;
  #received: Buffer = Buffer.alloc(0);

  private constructor(socket: Socket, head: string) {
    this.#socket = socket;
    this.#head = head;
    socket.setNoDelay(true);
    socket.on('data', (chunk) => this.#read(chunk));
    socket.on('error', (error) => this.#failed?.(error));
    socket.on('close', () => this.#failed?.(new Error('the store closed the connection')));
  }

  static async open(url: string, path: string, authorization: string): Promise<HttpLine> {
    const { hostname, port } = new URL(url);
    const socket = connect(Number(port), hostname);
    await once(socket, 'connect');
    return new HttpLine(
      socket,
      `POST ${path} HTTP/1.1\r\nhost: ${hostname}:${port}\r\nauthorization: ${authorization}\r\n`,
    );
  }

  /** Resolves on 204, and otherwise rejects with the response. */
  write(body: Buffer): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#answered = resolve;
      this.#failed = reject;
      this.#socket.cork();
      this.#socket.write(`${this.#head}content-length: ${body.length}\r\n\r\n`, 'latin1');
      this.#socket.write(body);
      this.#socket.uncork();
    });
  }

  close(): void {
    this.#failed = undefined;
    this.#socket.destroy();
  }

  /** A 204 response has no body, so it ends with its headers. */
  #read(chunk: Buffer): void {
    this.#received = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
    if (!this.#received.includes(HEAD_END)) return;
    const answer = this.#received;
    this.#received = Buffer.alloc(0);
    if (answer.subarray(0, STORED.length).equals(STORED)) this.#answered?.();
    else this.#failed?.(new Error(answer.toString('utf8').slice(0, 500)));
  }
}
