import { Worker } from 'node:worker_threads';
import type { Logger } from 'pino';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { listenError } from '../../../../core/base/process/index.ts';
import type { Random } from '../../../../core/base/random/index.ts';
import { type BackoffBounds, backoffMs, type Timer } from '../../../../core/base/time/index.ts';
import { addCounters, noCounters } from '../counters.ts';
import type { ProbeEndOptions } from '../driver.ts';
import { ProbeListeners } from '../listeners.ts';
import { probeKey } from '../packet.ts';
import type { ProbeCounters, ProbePeer, ProbeSource, Refusal } from '../types.ts';
import type { FromWorker, ToWorker, WorkerSettings } from './messages.ts';

const WORKER = new URL('./worker.ts', import.meta.url);
const RESTART_BACKOFF: BackoffBounds = { firstMs: 100, lastMs: 10_000 };
/** The restart backoff resets once a thread has run this long. */
const STABLE_MS = 30_000;
/** The thread needs little memory, and a small young generation is collected in under a millisecond. */
const RESOURCE_LIMITS = { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 64 };

export interface ProbeSocketOptions extends Omit<ProbeEndOptions, 'nonce'> {
  siteKey: string;
  /** Port 0 picks a free one. An IPv6 host such as `::` serves IPv4 too. */
  listen: { host: string; port: number };
  random: Random;
  log: Logger;
}

/**
 * Probes over UDP from a worker thread, so that a busy main thread does not bias timestamps. If the thread exits, it is restarted
 * on the same port and in-flight probes are lost.
 */
export class ProbeSocket implements ProbeSource {
  readonly #options: ProbeSocketOptions;
  readonly #listeners = new ProbeListeners();
  #state: 'new' | 'started' | 'stopped' = 'new';
  #worker: Worker | undefined;
  #peers: readonly ProbePeer[] = [];
  /** The bound port, which a restarted thread must reuse. */
  #port: number | undefined;
  #restartTimer: Timer | undefined;
  #failures = 0;
  #restarts = 0;
  /** Counters from exited threads, plus probes not sent while there was no thread. */
  #countedBefore = noCounters();
  #reported: { counters: ProbeCounters; refusals: Refusal[] } = { counters: noCounters(), refusals: [] };

  constructor(options: ProbeSocketOptions) {
    this.#options = options;
  }

  /** Call once. Resolves when listening; rejects with PORT_TAKEN or PORT_UNUSABLE. */
  async start(): Promise<{ port: number }> {
    if (this.#state !== 'new') throw new LatticeError('INTERNAL', 'The probe socket is already started.');
    this.#state = 'started';
    this.#port = await this.#launch();
    return { port: this.#port };
  }

  async stop(): Promise<void> {
    this.#state = 'stopped';
    this.#restartTimer?.cancel();
    await this.#worker?.terminate();
  }

  setPeers(peers: readonly ProbePeer[]): void {
    this.#peers = peers;
    this.#post({ type: 'peers', peers });
  }

  probe(peer: string, count: number, spacingMs: number): void {
    if (this.#post({ type: 'probe', peer, count, spacingMs })) return;
    this.#countedBefore.notSent += count;
    this.#listeners.notifyUnanswered({ peer, path: 'udp', probes: count });
  }

  onExchange: ProbeSource['onExchange'] = (listener) => this.#listeners.onExchange(listener);
  onUnanswered: ProbeSource['onUnanswered'] = (listener) => this.#listeners.onUnanswered(listener);

  /** The probe counters. They may be a second old, since the socket thread reports at most once a second. */
  counters(): ProbeCounters {
    return addCounters(this.#countedBefore, this.#reported.counters);
  }

  /** The latest rejected packet for each combination of reason, address and sender, newest first. */
  refusals(): Refusal[] {
    return this.#reported.refusals;
  }

  get port(): number | undefined {
    return this.#port;
  }

  get restarts(): number {
    return this.#restarts;
  }

  #post(message: ToWorker): boolean {
    this.#worker?.postMessage(message);
    return this.#worker !== undefined;
  }

  /** Starts a thread. Resolves with its port once it listens, or rejects if it exits first. */
  #launch(): Promise<number> {
    const { own, boot, siteKey, limits = {}, clock } = this.#options;
    const listen = { ...this.#options.listen, port: this.#port ?? this.#options.listen.port };
    const workerData: WorkerSettings = { own, boot, key: probeKey(siteKey), listen, limits };
    const worker = new Worker(WORKER, { name: 'clock-probe', workerData, resourceLimits: RESOURCE_LIMITS });
    const { promise, resolve, reject } = Promise.withResolvers<number>();
    let fault: unknown;
    let listensSinceMs: number | undefined;
    worker.on('message', (message: FromWorker) => {
      if (message.type === 'listening') {
        listensSinceMs = clock.monotonicMs();
        resolve(message.port);
      } else if (message.type === 'listenFailed') fault = bindError(message, listen);
      else this.#on(message);
    });
    worker.on('error', (error) => {
      fault = error;
    });
    worker.on('exit', (code) => {
      fault ??= new LatticeError('INTERNAL', `The clock probe thread exited with code ${code}.`);
      reject(fault);
      this.#ended(fault, listensSinceMs);
    });
    this.#worker = worker;
    this.#post({ type: 'peers', peers: this.#peers });
    return promise;
  }

  #on(message: FromWorker): void {
    switch (message.type) {
      case 'exchange':
        this.#listeners.notifyExchange(message.exchange);
        break;
      case 'unanswered':
        this.#listeners.notifyUnanswered(message.unanswered);
        break;
      case 'unresolved':
        this.#options.log.warn(message, 'cannot resolve a gateway address; its clock cannot be probed over UDP');
        break;
      case 'report':
        this.#reported = message;
        break;
    }
  }

  #ended(err: unknown, listenedSinceMs: number | undefined): void {
    const { clock, random, log } = this.#options;
    this.#worker = undefined;
    this.#countedBefore = this.counters();
    this.#reported = { counters: noCounters(), refusals: this.#reported.refusals };
    // Do not retry a failed first start: the caller gets that error.
    if (this.#state === 'stopped' || this.#port === undefined) return;
    if (listenedSinceMs !== undefined && clock.monotonicMs() - listenedSinceMs > STABLE_MS) this.#failures = 0;
    const delayMs = backoffMs(this.#failures, random, RESTART_BACKOFF);
    this.#failures += 1;
    log.warn({ err, delayMs }, 'clock probe thread exited; restarting');
    this.#restartTimer = clock.setTimer(delayMs, () => {
      this.#restarts += 1;
      // Ignore the rejection: a failed launch also ends the thread, which calls this exit handler again.
      this.#launch().catch(() => {});
    });
  }
}

function bindError({ errno, reason }: { errno: string | undefined; reason: string }, listen: WorkerSettings['listen']) {
  const { host, port } = listen;
  const cause = Object.assign(new Error(reason), { code: errno });
  if (errno === 'EADDRINUSE') return listenError(cause, host, port);
  return new LatticeError('PORT_UNUSABLE', `UDP port ${port} on ${host}: ${reason}.`, { cause });
}
