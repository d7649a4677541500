import { once } from 'node:events';
import { Worker } from 'node:worker_threads';

export interface Delay {
  /** Fixed delay per datagram, in each direction. */
  baseMs: number;
  /** Mean of an exponential extra delay, drawn per datagram, so datagrams can be reordered. */
  jitterMs: number;
}

export interface DelaySettings extends Delay {
  targetPort: number;
  seed: string;
}

/** The worker thread's input. */
export interface DelayWorkerData extends DelaySettings {
  /** Shared counter of datagrams received from clients. */
  asked: Int32Array;
}

const WORKER = new URL('./delay-worker.ts', import.meta.url);

/** A local UDP proxy that delays requests and responses. */
export class DelayProxy {
  readonly port: number;
  readonly #worker: Worker;
  readonly #asked: Int32Array;

  private constructor(port: number, worker: Worker, asked: Int32Array) {
    this.port = port;
    this.#worker = worker;
    this.#asked = asked;
  }

  static async open(settings: DelaySettings): Promise<DelayProxy> {
    const asked = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    const worker = new Worker(WORKER, { workerData: { ...settings, asked } satisfies DelayWorkerData });
    const [port] = (await once(worker, 'message')) as [number];
    return new DelayProxy(port, worker, asked);
  }

  /** Number of datagrams received from clients. */
  get asked(): number {
    return Atomics.load(this.#asked, 0);
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }
}
