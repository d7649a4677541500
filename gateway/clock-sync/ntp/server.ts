import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import type { Logger } from 'pino';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { listenError } from '../../../core/base/process/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { RateLimits } from './rate-limit.ts';
import { type MeshReading, Responder, type ResponderCounters } from './responder.ts';

export interface NtpServerOptions {
  /** Default: 127.0.0.1. The IPv6 wildcard `::` also accepts IPv4. */
  host?: string;
  /** 0 picks a free port. The standard NTP port is 123. */
  port: number;
  meshAt(monotonicMs: number): MeshReading;
  clock: Clock;
  log: Logger;
  rate?: RateLimits;
}

export interface NtpServerCounters extends ResponderCounters {
  /** Addresses evicted from the rate limiter. */
  addressesForgotten: number;
  sendFailed: number;
  /** Socket errors; the server keeps running. */
  socketErrors: number;
}

/** A small SNTP server that lets any NTP client follow mesh time. */
export class NtpServer {
  readonly #options: NtpServerOptions;
  readonly #responder: Responder;
  #socket: Socket | undefined;
  #sendFailed = 0;
  #socketErrors = 0;

  constructor(options: NtpServerOptions) {
    this.#options = options;
    const { clock, meshAt, rate } = options;
    this.#responder = new Responder({
      meshAt,
      monotonicMs: () => clock.monotonicMs(),
      ...(rate === undefined ? {} : { rate }),
    });
  }

  get address(): { host: string; port: number } {
    if (this.#socket === undefined) throw new LatticeError('INTERNAL', 'The NTP server has not been started.');
    const { address, port } = this.#socket.address();
    return { host: address, port };
  }

  get counters(): Readonly<NtpServerCounters> {
    return { ...this.#responder.counters, sendFailed: this.#sendFailed, socketErrors: this.#socketErrors };
  }

  /** Idempotent. Rejects with PORT_TAKEN or the system's error. */
  async start(): Promise<void> {
    if (this.#socket !== undefined) return;
    const { host = '127.0.0.1', port, clock, log } = this.#options;
    const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4');
    this.#socket = socket;
    socket.on('message', (datagram, from) => {
      // A datagram can have source port 0, and Node throws when sending to it.
      if (from.port === 0) return;
      const receivedMonotonicMs = clock.monotonicMs();
      const reply = this.#responder.reply(datagram, from.address, receivedMonotonicMs);
      if (reply === undefined) return;
      socket.send(reply, from.port, from.address, (error) => {
        if (error !== null) this.#sendFailed += 1;
      });
    });
    socket.bind(port, host);
    try {
      await once(socket, 'listening');
    } catch (error) {
      this.#socket = undefined;
      socket.close();
      throw listenError(error, host, port);
    }
    socket.on('error', (error) => {
      this.#socketErrors += 1;
      log.warn({ reason: messageOf(error) }, 'NTP socket error');
    });
  }

  async stop(): Promise<void> {
    const socket = this.#socket;
    this.#socket = undefined;
    if (socket !== undefined) await once(socket.close(), 'close');
  }
}
