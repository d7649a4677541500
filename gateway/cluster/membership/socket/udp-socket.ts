import { createSocket, type Socket } from 'node:dgram';
import { V4MAPPED } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { isIPv4, isIPv6 } from 'node:net';
import { messageOf } from '../../../../core/base/errors/index.ts';
import { listenError } from '../../../../core/base/process/index.ts';
import type { Random } from '../../../../core/base/random/index.ts';
import { type BackoffBounds, backoffMs, type Clock, type Timer } from '../../../../core/base/time/index.ts';

export interface SocketAddress {
  address: string;
  port: number;
}

export interface DatagramSocket {
  readonly port: number | undefined;
  /** Rejects with PORT_TAKEN, PORT_UNUSABLE and others. */
  start(): Promise<void>;
  /** Resolves once pending sends are done. Idempotent. */
  stop(): Promise<void>;
  /** Sends a datagram. Returns false if it could not be sent. */
  send(bytes: Uint8Array, to: SocketAddress): boolean;
  /** Resolves a host name to an IP address that this socket can send to. */
  resolve(host: string): Promise<string>;
}

export interface UdpSocketOptions {
  /** Port 0 picks a free one. An IPv6 host such as `::` serves IPv4 too. */
  listen: { host: string; port: number };
  onPacket: (bytes: Buffer, from: SocketAddress) => void;
  /** Called when the socket has failed; it is reopened after delayMs. */
  onBroken: (reason: string, delayMs: number) => void;
  clock: Clock;
  random: Random;
}

const REOPEN_BACKOFF: BackoffBounds = { firstMs: 100, lastMs: 10_000 };

/** A UDP socket that reopens on the same port after an error. In-flight datagrams are lost. */
export class UdpSocket implements DatagramSocket {
  readonly #options: UdpSocketOptions;
  readonly #family: 4 | 6;
  #socket: Socket | undefined;
  #port: number | undefined;
  #reopening: Timer | undefined;
  #failures = 0;
  #sending = 0;
  #onSent: (() => void) | undefined;
  #isStopped = false;

  constructor(options: UdpSocketOptions) {
    this.#options = options;
    this.#family = isIPv6(options.listen.host) ? 6 : 4;
  }

  get port(): number | undefined {
    return this.#port;
  }

  async start(): Promise<void> {
    await this.#open();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#reopening?.cancel();
    const socket = this.#socket;
    this.#socket = undefined;
    if (socket === undefined) return;
    if (this.#sending > 0) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#onSent = resolve;
      await promise;
    }
    const closed = once(socket, 'close');
    socket.close();
    await closed;
  }

  send(bytes: Uint8Array, { address, port }: SocketAddress): boolean {
    // A datagram can have source port 0, and Node throws when sending to it.
    if (this.#socket === undefined || port === 0) return false;
    this.#sending += 1;
    // A send error is treated like packet loss.
    this.#socket.send(bytes, port, address, () => {
      this.#sending -= 1;
      if (this.#sending === 0) this.#onSent?.();
    });
    return true;
  }

  /** Resolves a host name to an IP address. For an IPv6 socket, an IPv4 address is returned as ::ffff:a.b.c.d. */
  async resolve(host: string): Promise<string> {
    const family = this.#family;
    const { address } = await lookup(host, family === 4 ? { family } : { family, hints: V4MAPPED });
    return family === 6 && isIPv4(address) ? `::ffff:${address}` : address;
  }

  async #open(): Promise<void> {
    const { listen, onPacket } = this.#options;
    const { host } = listen;
    const port = this.#port ?? listen.port;
    const address = await this.resolve(host);
    const family = this.#family;
    const socket = createSocket({
      type: `udp${family}`,
      // Addresses are resolved in advance; Node's default lookup would delay each send asynchronously.
      lookup: (numeric, _options, callback) => callback(null, numeric, family),
    });
    const listening = once(socket, 'listening');
    socket.bind({ address, port, exclusive: true });
    try {
      await listening;
    } catch (error) {
      socket.close();
      throw listenError(error, host, port);
    }
    if (this.#isStopped) {
      socket.close();
      return;
    }
    socket.on('message', (bytes, from) => onPacket(bytes, from));
    socket.once('error', (error) => this.#onError(socket, error));
    this.#socket = socket;
    this.#port = socket.address().port;
  }

  #onError(socket: Socket, error: unknown): void {
    socket.on('error', () => {});
    socket.close();
    this.#socket = undefined;
    this.#reopenLater(error);
  }

  #reopenLater(error: unknown): void {
    if (this.#isStopped) return;
    const { clock, random, onBroken } = this.#options;
    const delayMs = backoffMs(this.#failures, random, REOPEN_BACKOFF);
    this.#failures += 1;
    onBroken(messageOf(error), delayMs);
    this.#reopening = clock.setTimer(delayMs, () => {
      this.#open().then(
        () => {
          this.#failures = 0;
        },
        (again: unknown) => this.#reopenLater(again),
      );
    });
  }
}
