import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type BackoffBounds, backoffMs, type Clock, type Timer } from '../../../core/base/time/index.ts';
import { formatAddress } from '../../../core/net/host-port.ts';
import type { Association } from '../ntp/index.ts';

/** Delay before reopening the socket after an error. It also limits how often an unreachable server is polled. */
export const REOPEN_BACKOFF: BackoffBounds = { firstMs: 1_000, lastMs: 64_000 };

/** After this many consecutive requests without a sample, resolve the host name again: the server may have moved. */
const SILENT_REQUESTS_MAX = 8;

export type Resolve = (host: string) => Promise<{ address: string; family: number }>;

export interface NtpPollerOptions {
  server: { host: string; port: number };
  association: Association;
  clock: Clock;
  random: Random;
  resolve: Resolve;
  backoff: BackoffBounds;
  onSample(): void;
  /** Called when a request was sent, was rejected or could not be sent. */
  onChange(): void;
}

/** Polls one server over a dedicated connected UDP socket. After a socket or DNS error it backs off and opens a new socket. */
export class NtpPoller {
  readonly #options: NtpPollerOptions;
  #socket: Socket | undefined;
  #timer: Timer | undefined;
  #state: 'new' | 'started' | 'stopped' = 'new';
  #faults = 0;
  #silentRequests = 0;
  #address: string | undefined;
  #trouble: string | undefined;

  constructor(options: NtpPollerOptions) {
    this.#options = options;
  }

  /** The server's IP address and port, as last resolved. */
  get address(): string | undefined {
    return this.#address;
  }

  /** The last socket or DNS error; cleared by a sample. */
  get trouble(): string | undefined {
    return this.#trouble;
  }

  start(): void {
    if (this.#state !== 'new') return;
    this.#state = 'started';
    void this.#open();
  }

  stop(): void {
    this.#state = 'stopped';
    this.#close();
  }

  /** Resolves the server's address and opens a socket to it. Never rejects. */
  async #open(): Promise<void> {
    const { server, resolve } = this.#options;
    let socket: Socket | undefined;
    try {
      const { address, family } = await resolve(server.host);
      if (this.#state !== 'started') return;
      socket = createSocket(family === 6 ? 'udp6' : 'udp4');
      this.#socket = socket;
      socket.connect(server.port, address);
      await once(socket, 'connect');
      if (this.#socket !== socket) return;
      this.#address = formatAddress({ host: address, port: server.port });
    } catch (error) {
      if (this.#state !== 'started') return;
      this.#options.association.missed();
      this.#onFault(error);
      return;
    }
    const opened = socket;
    opened.on('message', (datagram) => {
      const receivedMonotonicMs = this.#options.clock.monotonicMs();
      this.#onDatagram(datagram, receivedMonotonicMs);
    });
    opened.on('error', (error) => {
      if (this.#socket === opened) this.#onFault(error);
    });
    this.#silentRequests = 0;
    this.#ask(opened);
  }

  #ask(socket: Socket): void {
    const { association, clock, onChange } = this.#options;
    if (this.#silentRequests >= SILENT_REQUESTS_MAX) {
      this.#close();
      void this.#open();
      return;
    }
    this.#silentRequests += 1;
    socket.send(association.request(clock.monotonicMs()), (error) => {
      if (error !== null && this.#socket === socket) this.#onFault(error);
    });
    this.#askLater(socket);
    onChange();
  }

  #askLater(socket: Socket): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(this.#options.association.waitMs, () => this.#ask(socket));
  }

  #onDatagram(datagram: Buffer, receivedMonotonicMs: number): void {
    const { association, onSample, onChange } = this.#options;
    const socket = this.#socket;
    // Datagrams may still arrive after the socket is closed.
    if (socket === undefined) return;
    const { rejected } = association.receive(datagram, receivedMonotonicMs);
    if (rejected === undefined) {
      this.#faults = 0;
      this.#silentRequests = 0;
      this.#trouble = undefined;
      onSample();
      return;
    }
    if (association.isEnded) this.#close();
    else if (rejected === 'kissRate') this.#askLater(socket);
    onChange();
  }

  #onFault(error: unknown): void {
    const { clock, random, backoff, onChange } = this.#options;
    this.#trouble = messageOf(error);
    this.#close();
    this.#timer = clock.setTimer(backoffMs(this.#faults, random, backoff), () => void this.#open());
    this.#faults += 1;
    onChange();
  }

  #close(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const socket = this.#socket;
    this.#socket = undefined;
    // A closed socket may still emit an error.
    socket?.on('error', () => {});
    socket?.close();
  }
}
