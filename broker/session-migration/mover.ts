import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../core/base/errors/index.ts';
import { type Clock, delay, waitAtMost } from '../../core/base/time/index.ts';
import type { Cluster } from '../federation/index.ts';
import type { MovedDelivery, SessionImage } from '../persistence/state/index.ts';
import {
  decodeMoveAnswer,
  decodeMoveRequest,
  encodeMoveAnswer,
  encodeMoveRequest,
  MOVE,
  MOVE_ANSWER,
} from './move-protocol.ts';
import { SessionExporter, type SessionExporterOptions } from './session-exporter.ts';
import { SessionImporter } from './session-importer.ts';

/** Storage of persistent sessions. Every promise resolves once the change is durable. */
export interface MoveStore extends Pick<SessionExporterOptions, 'sessionOf' | 'forget' | 'end'> {
  isConnected: (clientId: string) => boolean;
  /** Merges the source's subscriptions and packet ids into the session, creating it if needed, and starts deduplication. */
  install: (clientId: string, from: string, image: SessionImage) => Promise<void>;
  /** Queues deliveries at the front, skipping duplicates. */
  adopt: (clientId: string, from: string, deliveries: MovedDelivery[]) => Promise<void>;
  /** Ends the migration from that broker. A no-op without install(). */
  finish: (clientId: string, from: string) => Promise<void>;
}

export interface MoverOptions {
  cluster: Cluster;
  clock: Clock;
  log: Logger;
  store: MoveStore;
  isCurrent: SessionExporterOptions['isCurrent'];
  isDraining?: SessionExporterOptions['isDraining'];
  /** How long delivery waits for a migration. Afterwards it starts, and the rest follows on arrival. */
  timeoutMs: number;
  /** Timeout for each of two waits: for the subscriptions to propagate, and for earlier messages to arrive. */
  settleTimeoutMs: number;
}

/**
 * With several source brokers, deliveries are fetched only after every SessionImage has arrived, because those list what was
 * already delivered.
 */
interface ImageBarrier {
  arrived: Promise<unknown>;
  onImage?: (() => void) | undefined;
}

const RETRY_DELAY_MS = 5_000;
/** A source that answers `busy` gets this many timeouts. It may be waiting for a third broker, and only it knows what it has delivered. */
const BUSY_ROUNDS = 3;
const NO_BARRIER: ImageBarrier = { arrived: Promise.resolve() };

export class Mover {
  readonly #options: MoverOptions;
  /** By client id and broker. */
  readonly #importers = new Map<string, Map<string, SessionImporter>>();
  readonly #stops: (() => void)[] = [];
  /** By broker: the latest `caughtUp` request, and whether it has yet to start. */
  readonly #catchUps = new Map<string, { result: Promise<boolean>; isWaiting: boolean }>();
  /** Counts the changes of the reachable brokers. */
  #changes = 0;
  #isStopped = false;

  constructor(options: MoverOptions) {
    this.#options = options;
    const { cluster, isCurrent, isDraining } = options;
    const { sessionOf, forget, end } = options.store;
    const quiesce = (clientId: string): boolean => {
      // Abort any import of this session still in progress here, because the requesting broker has the newer claim.
      this.abort(clientId);
      return !this.#importers.has(clientId) && !options.store.isConnected(clientId);
    };
    const exporter = new SessionExporter({ sessionOf, forget, end, isCurrent, isDraining, quiesce });
    this.#stops.push(
      cluster.onReachableChanged(() => this.#changes++),
      cluster.onDatagram(MOVE, (from, body) => {
        const request = decodeMoveRequest(body);
        if (request === undefined) return;
        exporter.answer(from, request).then(
          (answer) => cluster.send(from, MOVE_ANSWER, encodeMoveAnswer(answer)),
          (error: unknown) => this.#warn(error, request.clientId, from, 'failed to delete a migrated session'),
        );
      }),
      cluster.onDatagram(MOVE_ANSWER, (from, body) => {
        const answer = decodeMoveAnswer(body);
        if (answer !== undefined) this.#importers.get(answer.clientId)?.get(from)?.answered(answer);
      }),
    );
  }

  get taking(): number {
    return this.#importers.size;
  }

  /**
   * Imports a session from each holder. Resolves once delivery may start, or at the timeout with the holders whose import
   * continues in the background.
   */
  async take(clientId: string, stampMs: number, holders: readonly string[]): Promise<string[]> {
    if (holders.length === 0) return [];
    const { clock, timeoutMs } = this.#options;
    const timeout = new AbortController();
    const images = holders.map(() => Promise.withResolvers<void>());
    const arrived = Promise.all(images.map(({ promise }) => promise));
    const unfinished = new Set(holders);
    const all = Promise.all(
      holders.map(async (from, at) => {
        await this.#takeFrom(clientId, stampMs, from, { arrived, onImage: images[at]?.resolve });
        unfinished.delete(from);
      }),
    );
    for (let round = 0; round < BUSY_ROUNDS; round++) {
      await Promise.race([all, delay(clock, timeoutMs, timeout.signal)]);
      if (!holders.some((from) => this.#importers.get(clientId)?.get(from)?.isSourceBusy)) break;
    }
    timeout.abort();
    return [...unfinished];
  }

  /** Imports a session from a holder that was discovered late. */
  fetch(clientId: string, stampMs: number, from: string): void {
    if (!this.#isStopped && !this.isTaking(clientId, from)) void this.#takeFrom(clientId, stampMs, from, NO_BARRIER);
  }

  isTaking(clientId: string, from: string): boolean {
    return this.#importers.get(clientId)?.has(from) === true;
  }

  /** Stops importing and keeps what has arrived. Call when the client moves on or starts a clean session. */
  abort(clientId: string): void {
    for (const importer of this.#importers.get(clientId)?.values() ?? []) importer.abort();
  }

  stop(): void {
    this.#isStopped = true;
    for (const clientId of this.#importers.keys()) this.abort(clientId);
    for (const stop of this.#stops.splice(0)) stop();
  }

  #takeFrom(clientId: string, stampMs: number, from: string, barrier: ImageBarrier): Promise<void> {
    const importers = this.#importers.getOrInsertComputed(clientId, () => new Map<string, SessionImporter>());
    importers.get(from)?.abort();
    const { cluster, clock, store, settleTimeoutMs } = this.#options;
    return new Promise((onReady) => {
      const importer = new SessionImporter({
        clientId,
        stampMs,
        clock,
        send: (request) => cluster.send(from, MOVE, encodeMoveRequest(request)),
        install: async (image) => {
          const owner = image.username && store.sessionOf(clientId)?.image.username;
          // Two accounts took the client id on different sides of a partition; each keeps its session.
          if (owner === undefined || owner === image.username) await store.install(clientId, from, image);
          else importer.abort();
          barrier.onImage?.();
        },
        settle: async () => {
          await Promise.race([barrier.arrived, delay(clock, settleTimeoutMs)]);
          await cluster.interestSettled(settleTimeoutMs);
          // Wait for messages that were routed only to the source broker before the new subscriptions propagated.
          await waitAtMost(clock, settleTimeoutMs, this.#caughtUp(from));
        },
        catchUp: async (signal) => {
          const changes = this.#changes;
          for (const node of [from, cluster.brokerId]) {
            const isDone = (): boolean => signal.aborted || !cluster.reachable().includes(from);
            while (!isDone() && !(await this.#caughtUp(node)));
          }
          const isComplete = changes === this.#changes && cluster.unreachable().length === 0;
          // If the session has ended here, its copy has nothing to wait for.
          return isComplete || store.sessionOf(clientId) === undefined;
        },
        isConnected: () => store.isConnected(clientId),
        onKept: () =>
          this.#options.log.info({ clientId, broker: from }, 'session migration ends when all brokers are reachable'),
        adopt: (deliveries) => store.adopt(clientId, from, deliveries),
        finish: () => store.finish(clientId, from),
        onReady: () => {
          barrier.onImage?.();
          onReady();
        },
      });
      importers.set(from, importer);
      void this.#run(importer, clientId, from, () => this.#takeFrom(clientId, stampMs, from, NO_BARRIER));
    });
  }

  /** Concurrent imports share requests, since a whole fleet's sessions may move at once. None joins a request that has started. */
  #caughtUp(node: string): Promise<boolean> {
    const { cluster, settleTimeoutMs } = this.#options;
    const last = this.#catchUps.get(node);
    if (last?.isWaiting) return last.result;
    const result = Promise.resolve(last?.result).then(() => {
      next.isWaiting = false;
      return cluster.caughtUp(node, settleTimeoutMs);
    });
    const next = { result, isWaiting: true };
    this.#catchUps.set(node, next);
    return result;
  }

  async #run(importer: SessionImporter, clientId: string, from: string, again: () => Promise<void>): Promise<void> {
    try {
      await importer.run();
      if (!importer.isAborted)
        this.#options.log.info({ clientId, broker: from }, 'persistent session migrated to this broker');
      this.#forget(importer, clientId, from);
    } catch (error) {
      this.#warn(error, clientId, from, 'session migration failed; retrying');
      await delay(this.#options.clock, RETRY_DELAY_MS);
      if (this.#forget(importer, clientId, from) && !this.#isStopped && !importer.isAborted) await again();
    }
  }

  /** False if another importer has replaced this one. */
  #forget(importer: SessionImporter, clientId: string, from: string): boolean {
    const importers = this.#importers.get(clientId);
    if (importers?.get(from) !== importer) return false;
    importers.delete(from);
    if (importers.size === 0) this.#importers.delete(clientId);
    return true;
  }

  #warn(error: unknown, clientId: string, broker: string, what: string): void {
    this.#options.log.warn({ code: codeOf(error), clientId, broker, error: messageOf(error) }, what);
  }
}
