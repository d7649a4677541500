import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { ownKey } from '../../base/command/io.ts';
import { LatticeError } from '../../base/errors/index.ts';
import { isWildcard } from '../../net/index.ts';
import { PortSocket } from './port-socket.ts';
import type { RowWrite } from './rows.ts';
import { WriteDeferral } from './write-deferral.ts';

export type LocalRequest =
  | { type: 'deferral'; state: Int32Array }
  | { type: 'connect'; port: MessagePort }
  | { type: 'write'; id: number; write: RowWrite };

/** The status and body that `POST /write` would have. */
export interface LocalResponse {
  id: number;
  status: number;
  body: string;
}

/** The limit on pending writes. One that timed out is still in the store thread's queue, and counts until the store responds. */
const WRITES_MAX = 64;

/** The stores in this process, by host and port. */
const stores = new Map<string, LocalStore>();

/** The store that listens at a URL, if it runs in this process. */
export function localStoreAt(url: string): LocalStore | undefined {
  if (stores.size === 0) return undefined;
  const { host, pathname } = new URL(url);
  return pathname === '/' ? stores.get(ownKey(host)) : undefined;
}

/** A store in another thread of this process. Until its port closes, clients of its URL reach it without a socket. */
export class LocalStore {
  readonly deferral = new WriteDeferral();
  readonly #port: MessagePort;
  readonly #writes = new Map<number, PromiseWithResolvers<LocalResponse>>();
  #nextId = 0;

  /** `url` must have the store's bind address. */
  static attach(url: string, port: MessagePort): LocalStore {
    return new LocalStore(url, port);
  }

  private constructor(url: string, port: MessagePort) {
    this.#port = port;
    const address = new URL(url);
    if (isWildcard(address.hostname)) address.hostname = '127.0.0.1';
    const key = ownKey(address.host);
    stores.set(key, this);
    port.postMessage({ type: 'deferral', state: this.deferral.state } satisfies LocalRequest);
    port.on('message', (response: LocalResponse) => {
      this.#writes.get(response.id)?.resolve(response);
      this.#writes.delete(response.id);
    });
    port.once('close', () => {
      if (stores.get(key) === this) stores.delete(key);
      for (const { reject } of this.#writes.values())
        reject(new LatticeError('STORE_UNREACHABLE', 'The store stopped.'));
    });
  }

  /** A connection to its HTTP server. */
  connect(): PortSocket {
    const { port1, port2 } = new MessageChannel();
    this.#port.postMessage({ type: 'connect', port: port2 } satisfies LocalRequest, [port2]);
    return new PortSocket(port1);
  }

  /** Throws STORE_UNREACHABLE if too many writes are pending. */
  assertRoom(): void {
    if (this.#writes.size >= WRITES_MAX)
      throw new LatticeError('STORE_UNREACHABLE', `The store has not responded to ${WRITES_MAX} writes.`);
  }

  /** Transfers `write.numbers` to the store's thread. Rejects with STORE_UNREACHABLE. */
  write(write: RowWrite): Promise<LocalResponse> {
    const id = this.#nextId++;
    const response = Promise.withResolvers<LocalResponse>();
    this.#writes.set(id, response);
    this.#port.postMessage({ type: 'write', id, write } satisfies LocalRequest, [write.numbers.buffer]);
    return response.promise;
  }
}
