import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker, workerData } from 'node:worker_threads';

const POLL_MS = 50;
/** Gives up on a thread that has died, and so uses no CPU time. Polls are counted, since a paused process must not time out. */
const POLLS_MAX = 400;
const IDLE_MS = 3_600_000;

interface Channel {
  port: MessagePort;
  /** Set to 1 once a response is on the port. */
  flag: Int32Array;
}

/** A worker thread that is called synchronously. It starts with the first call, and stops after an hour without one. */
export class SyncWorker<Request, Response> {
  readonly #url: URL;
  #running: (Channel & { worker: Worker; idle: NodeJS.Timeout }) | undefined;

  constructor(url: URL) {
    this.#url = url;
  }

  /** Blocks until the response. Stops the thread and returns undefined once it has computed for `limitMs`; waiting for a core is free. */
  call(request: Request, limitMs: number): Response | undefined {
    const { port, flag, idle } = this.#running ?? this.#start();
    idle.refresh();
    Atomics.store(flag, 0, 0);
    port.postMessage(request);
    let usedMs: (() => number) | undefined;
    let polls = 0;
    // Checks the flag itself, since the notification of the previous response may end this wait.
    while (Atomics.load(flag, 0) === 0) {
      if (polls > POLLS_MAX || (usedMs?.() ?? 0) + POLL_MS >= limitMs) return this.stop();
      if (Atomics.wait(flag, 0, 0, POLL_MS) === 'timed-out' && polls++ === 0) usedMs = cpuStopwatch();
    }
    return receiveMessageOnPort(port)?.message;
  }

  stop(): undefined {
    clearTimeout(this.#running?.idle);
    void this.#running?.worker.terminate();
    this.#running = undefined;
  }

  #start(): Channel & { idle: NodeJS.Timeout } {
    const { port1: port, port2 } = new MessageChannel();
    const flag = new Int32Array(new SharedArrayBuffer(4));
    const resourceLimits = { maxYoungGenerationSizeMb: 2 };
    const worker = new Worker(this.#url, { workerData: { port: port2, flag }, transferList: [port2], resourceLimits });
    worker.on('error', () => this.#running?.worker === worker && this.stop()).unref();
    this.#running = { port, flag, worker, idle: setTimeout(() => this.stop(), IDLE_MS).unref() };
    return this.#running;
  }
}

/** Serves a `SyncWorker`'s calls, in its thread. `respond` must not reject. */
export function serveCalls<Request, Response>(respond: (request: Request) => Promise<Response>): void {
  const { port, flag } = workerData as Channel;
  port.on('message', async (request) => {
    port.postMessage(await respond(request));
    Atomics.store(flag, 0, 1);
    Atomics.notify(flag, 0);
  });
}

/** Measures the ms that one thread may have computed since this call: the lesser of the elapsed time and the process's CPU time. */
export function cpuStopwatch(): () => number {
  const [startMs, start] = [performance.now(), process.cpuUsage()];
  return () => {
    const { user, system } = process.cpuUsage(start);
    return Math.min(performance.now() - startMs, (user + system) / 1_000);
  };
}
