import { once } from 'node:events';
import net, { type Socket } from 'node:net';
import { freePort } from '../support/free-port.ts';

/** A proxy that can forward, drop responses, hang, or refuse connections. */
export class FaultyProxy {
  readonly #target: URL;
  readonly #sockets = new Set<Socket>();
  #server: net.Server | undefined;
  #port = 0;
  #isHanging = false;
  #isKeepingAnswers = false;

  constructor(targetUrl: string) {
    this.#target = new URL(targetUrl);
  }

  get url(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  async start(): Promise<void> {
    this.#isHanging = false;
    this.#isKeepingAnswers = false;
    this.#port ||= await freePort();
    const server = net.createServer((socket) => this.#serve(socket));
    server.listen(this.#port, '127.0.0.1');
    await once(server, 'listening');
    this.#server = server;
  }

  /** Forwards requests but drops their responses. */
  keepAnswers(): void {
    this.#isKeepingAnswers = true;
  }

  /** Forwards responses again, except on connections that have lost one. */
  passAnswers(): void {
    this.#isKeepingAnswers = false;
  }

  /** Discards all requests. */
  hang(): void {
    this.#isHanging = true;
    this.#cut();
  }

  /** Refuses connections. */
  async stop(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (server === undefined) return;
    const closed = once(server, 'close');
    server.close();
    this.#cut();
    await closed;
  }

  #cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #serve(socket: Socket): void {
    this.#keep(socket);
    if (this.#isHanging) {
      socket.resume();
      return;
    }
    const upstream = net.connect(Number(this.#target.port), this.#target.hostname);
    this.#keep(upstream);
    socket.pipe(upstream);
    let hasDropped = false;
    upstream.on('data', (bytes) => {
      hasDropped ||= this.#isKeepingAnswers;
      if (!hasDropped) socket.write(bytes);
    });
    upstream.on('end', () => socket.end());
    socket.on('close', () => upstream.destroy());
    upstream.on('close', () => socket.destroy());
  }

  #keep(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#sockets.delete(socket));
  }
}
