import { readFileSync } from 'node:fs';
import type net from 'node:net';
import { type RecentRefusals, withReserve } from '../../../core/base/structures/index.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import type { BrokerLimits } from '../../config/config.ts';
import type { ThrottledLog } from './throttled-log.ts';

export interface AdmissionOptions {
  limits: BrokerLimits;
  log: ThrottledLog;
  onRefused: () => void;
  refusedClients?: RecentRefusals<Finding>;
  /** Default: the process's open file limit. */
  openFilesMax?: number;
}

/** File descriptors reserved for the journal and other files; at most a quarter of the limit. */
const RESERVED_FILES = 512;
const ignore = (): void => {};

/**
 * Limits open sockets, both in total and before CONNECT, so that unauthenticated connections cannot exhaust memory or client
 * slots. At a limit, new sockets are refused.
 */
export class Admission {
  readonly #options: AdmissionOptions;
  readonly #open = new Set<net.Socket>();
  readonly #preAuth = new Set<net.Socket>();
  readonly #openFilesMax: number;
  /** One listener for all sockets. */
  readonly #onClose: (this: net.Socket) => void;

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#openFilesMax = options.openFilesMax ?? openFileLimit();
    const sets = [this.#open, this.#preAuth];
    this.#onClose = function () {
      for (const set of sets) set.delete(this);
    };
  }

  /** Destroys the socket if a limit is reached. */
  admit(socket: net.Socket): void {
    socket.on('error', ignore);
    const { limits, log, onRefused, refusedClients } = this.#options;
    const { connectionsMax, strangersMax } = limits;
    const openFilesMax = this.#openFilesMax;
    const lacksFiles = this.#open.size >= openFilesMax - Math.min(RESERVED_FILES, openFilesMax / 4);
    const isFull = lacksFiles || this.#open.size >= withReserve(connectionsMax);
    const [code, address] = ['CONNECTIONS_EXHAUSTED', socket.remoteAddress ?? 'unknown'];
    if (isFull || this.#preAuth.size >= strangersMax) {
      onRefused();
      const fields = { code, address, open: this.#open.size, preAuth: this.#preAuth.size };
      const cause = lacksFiles
        ? `: the process may open only ${openFilesMax} files; raise LimitNOFILE or ulimit -n`
        : '';
      log.warn({ ...fields, connectionsMax, strangersMax }, `connection refused${cause}`);
      const reason = `A client at ${address} cannot connect${cause || ': limits.connectionsMax is reached'}.`;
      // Report only a full broker. The limit on unauthenticated connections merely delays a fleet that reconnects all at once.
      if (isFull) refusedClients?.note(address, { code, reason, subject: {} });
      socket.destroy();
      return;
    }
    refusedClients?.admitted(address, code);
    this.#open.add(socket);
    this.#preAuth.add(socket);
    socket.on('close', this.#onClose);
    socket.setNoDelay(true);
    socket.setKeepAlive(true, limits.tcpKeepaliveMs);
  }

  /** Call once the socket's CONNECT is accepted. */
  accept(socket: net.Socket): void {
    this.#preAuth.delete(socket);
  }

  closeAll(): void {
    for (const socket of this.#open) socket.destroy();
  }
}

/** The process's open file limit; Infinity outside Linux. Node.js raises the soft limit to the hard one at startup. */
function openFileLimit(): number {
  try {
    return Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? 'Infinity');
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
