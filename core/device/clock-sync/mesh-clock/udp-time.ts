import type { KeyObject } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { isIPv6 } from 'node:net';
import { decodeAnswerPacket, encodeQuestionPacket, type TimeQuestion, timePacketKey } from '../mesh-time/index.ts';
import { FollowedClock, type FollowedClockOptions } from './followed-clock.ts';
import { formatTimeServer, type TimeServer } from './time-server.ts';

export interface UdpTimeOptions extends Omit<FollowedClockOptions, 'ask' | 'servers'> {
  servers: readonly TimeServer[];
  /** Also gets each request while UDP gets no responses. Pass its responses to `clock`. */
  fallback?: ((question: TimeQuestion) => void) | undefined;
  /** The client's device name and derived password. */
  device: string;
  password: string | (() => string);
}

/** Half of the first round, so that the fallback can complete it. */
const UNANSWERED_MAX = 4;

type Family = 'udp4' | 'udp6';

/** Follows mesh time by authenticated UDP requests to the gateways. Lost and rejected requests just get no response. */
export class UdpTime {
  readonly clock: FollowedClock;
  readonly #options: UdpTimeOptions;
  readonly #servers: ReadonlyMap<string, TimeServer>;
  readonly #sockets = new Map<Family, Socket>();
  #unanswered = 0;

  constructor(options: UdpTimeOptions) {
    this.#options = options;
    this.#servers = new Map(options.servers.map((server) => [formatTimeServer(server), server]));
    this.clock = new FollowedClock({
      ...options,
      servers: [...this.#servers.keys()],
      ask: (server, question) => this.#ask(server, question),
    });
  }

  start(): void {
    this.clock.start();
  }

  /** Idempotent. */
  stop(): void {
    this.clock.stop();
    for (const socket of this.#sockets.values()) socket.close();
    this.#sockets.clear();
  }

  #key(): KeyObject {
    const { password } = this.#options;
    return timePacketKey(typeof password === 'function' ? password() : password);
  }

  #ask(name: string, question: TimeQuestion): void {
    const { host, port } = this.#servers.get(name) as TimeServer;
    const bytes = encodeQuestionPacket(this.#options.device, question, this.#key());
    this.#socket(isIPv6(host) ? 'udp6' : 'udp4').send(bytes, port, host, () => {});
    if (++this.#unanswered > UNANSWERED_MAX) this.#options.fallback?.(question);
  }

  #socket(family: Family): Socket {
    const open = this.#sockets.get(family);
    if (open !== undefined) return open;
    const socket = createSocket(family);
    socket.on('message', (bytes) => this.#heard(bytes));
    // Close a failed socket; the next request opens a new one.
    socket.on('error', () => {
      if (this.#sockets.get(family) !== socket) return;
      this.#sockets.delete(family);
      socket.close();
    });
    this.#sockets.set(family, socket);
    return socket;
  }

  #heard(bytes: Buffer): void {
    const receivedMs = this.clock.monotonicMs();
    const decoded = decodeAnswerPacket(bytes, this.#options.device, this.#key());
    if ('answer' in decoded) {
      this.#unanswered = 0;
      this.clock.answered(decoded.answer, receivedMs);
    } else this.clock.malformed();
  }
}
