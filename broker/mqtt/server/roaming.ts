import type { Logger } from 'pino';
import { codeOf, type LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, waitAtMost } from '../../../core/base/time/index.ts';
import type { Cluster } from '../../federation/index.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import { type Session, type SessionImage, standbyFor, trimKnown } from '../../persistence/state/index.ts';
import type { WithReceiveTime } from '../../properties/index.ts';
import {
  type ClaimRequest,
  Claims,
  type Evacuation,
  isUserKey,
  MissedCleanStarts,
  Mover,
  type Offer,
  type SeenClaim,
} from '../../session-migration/index.ts';
import type { MessageRouter } from './message-router.ts';
import { MovedSessions } from './moved-sessions.ts';
import type { OfflineSessions } from './offline-sessions.ts';

export interface RoamingOptions {
  cluster: Cluster;
  incarnation: () => string;
  store: BrokerStore;
  messageRouter: MessageRouter;
  offline: OfflineSessions;
  clock: Clock;
  withReceiveTime: WithReceiveTime;
  log: Logger;
  claimTimeoutMs: number;
  transferTimeoutMs: number;
  isDraining: () => boolean;
}

/** Lets sessions come from the copy of a lost broker's journal (broker/session-failover/). */
export interface Failover {
  claimed(clientId: string, broker: string, isClean: boolean): void;
  /** Resolves true if the session is about to be adopted. `silent`: the brokers that did not respond to the claim. */
  admit(request: ClaimRequest, isHeld: boolean, silent: string[]): Promise<boolean>;
  isAdopting(clientId: string): boolean;
  /** Whether that broker's session has been replaced by an adopted one. */
  isObsolete(clientId: string, broker: string): boolean;
}

interface Arrival extends PromiseWithResolvers<void> {
  connection: number;
  holders: Set<string>;
}

/** In place of a holder: the broker that will adopt the session. */
const STAND_IN = '/';
const EMPTY: SessionImage = { subscriptions: [], incoming: [], digests: [], inflight: [], known: [] };
/** How long a transfer waits for the other brokers to apply the session's subscriptions. */
const SETTLE_TIMEOUT_MS = 2_000;
/** The time within which a broker's claim on a client id is assumed to reach every other broker. */
const CLAIM_SETTLED_MS = 5_000;

/** Keeps one connection per client id across the mesh, and migrates the session to it. */
export class Roaming {
  readonly #claims: Claims;
  readonly #mover: Mover;
  readonly #options: RoamingOptions;
  /** Clients whose session may yet turn up at another broker. */
  readonly #arrivals = new Map<string, Arrival>();
  /** When each broker last became reachable, by the hybrid clock. */
  readonly #joinedMs = new Map<string, number>();
  readonly sessions: MovedSessions;
  readonly cleanStarts = new MissedCleanStarts();
  /** Whether this broker has yet to learn which of its sessions were discarded or adopted elsewhere. None may leave until then. */
  isRejoining: () => boolean = () => false;
  failover: Failover | undefined;
  evacuation: Evacuation | undefined;
  /** Called to close a connection whose client id was claimed at another broker. */
  onTakenOver: (clientId: string, connection: number, error: LatticeError) => void = () => {};

  constructor(options: RoamingOptions) {
    const { cluster, incarnation, store, messageRouter, clock, log, claimTimeoutMs, transferTimeoutMs } = options;
    this.#options = options;
    const isConnected = (session: Session): boolean =>
      messageRouter.isConnected(session) || this.isRejoining() || this.failover?.isAdopting(session.clientId) === true;
    const sessions = new MovedSessions({
      brokerId: cluster.brokerId,
      incarnation,
      store,
      isConnected,
      passOnShares: (session) => messageRouter.onDetached(session, false),
      isOffered: (clientId) => this.evacuation?.attemptOf(clientId) !== undefined,
      offline: options.offline,
      withReceiveTime: options.withReceiveTime,
    });
    this.sessions = sessions;
    this.#mover = new Mover({
      cluster,
      clock,
      log,
      store: sessions,
      isCurrent: (clientId, stampMs, broker) => {
        if (stampMs < 1) return this.evacuation?.attemptOf(clientId)?.to === broker;
        const isCurrent = this.#claims.isCurrent(clientId, stampMs, broker);
        if (isCurrent) options.offline.resumedElsewhere(clientId);
        if (isCurrent) this.evacuation?.withdraw(clientId);
        return isCurrent;
      },
      isDraining: options.isDraining,
      timeoutMs: transferTimeoutMs,
      settleTimeoutMs: SETTLE_TIMEOUT_MS,
    });
    this.#claims = new Claims({
      cluster,
      clock,
      hlc: store.hlc,
      timeoutMs: claimTimeoutMs,
      sessionOf: (clientId) => {
        const session = store.state.sessions.get(clientId);
        // Report no session if its expiry interval is 0, because it ends with its connection.
        return session?.expiry?.intervalS === 0 || store.isEnding(clientId) ? undefined : session;
      },
      onClaimed: (clientId, broker, isClean) => {
        this.cleanStarts.forget(clientId, broker);
        this.evacuation?.withdraw(clientId);
        this.failover?.claimed(clientId, broker, isClean);
      },
      close: (clientId, connection, error) => {
        this.#mover.abort(clientId);
        this.onTakenOver(clientId, connection, error);
      },
      end: (clientId) => this.#discard(clientId),
      fetch: (clientId, from) => this.#fetch(clientId, from),
    });
    cluster.onReachableChanged((joined, left) => {
      for (const broker of left) this.cleanStarts.left(broker, clock.monotonicMs());
      for (const from of joined) {
        this.#joinedMs.set(from, store.hlc.now());
        this.#mergeFrom(from);
      }
    });
    // A broker's answer to a claim follows the messages that it sent earlier.
    messageRouter.mayBeRepeat = ({ clientId }, origin) => this.#claims.unansweredOf(clientId).includes(origin);
    options.offline.isArriving = (session) => this.#isArriving(session);
  }

  get hasPeers(): boolean {
    const { cluster } = this.#options;
    return cluster.reachable().length > 0 || cluster.unreachable().length > 0;
  }

  /**
   * Call when a client has claimed a persistent session. Each broker that missed the claim may have a copy of the session, so a migration
   * from it begins now, and ends once it is back. Never rejects, since a full disk need not block the login.
   */
  async expectCopies(clientId: string, isClean: boolean): Promise<void> {
    await this.#expectFrom(clientId, isClean ? this.#options.cluster.unreachable() : this.missingOf(clientId));
  }

  async #expectFrom(clientId: string, brokers: readonly string[]): Promise<void> {
    const { store } = this.#options;
    if (!isUserKey(clientId)) return;
    const session = store.state.sessions.get(clientId);
    const added = brokers.filter((from) => !session?.move?.from.has(from));
    if (added.length === 0) return;
    await Promise.allSettled(added.map((from) => this.sessions.install(clientId, from, EMPTY)));
    if (session === undefined) store.state.sessions.get(clientId)?.skipMessageIds(this.claimMsOf(clientId) ?? 0);
  }

  noteCleanStart(clientId: string): void {
    if (isUserKey(clientId) && this.isClaimed(clientId))
      this.cleanStarts.note(clientId, this.missingOf(clientId), this.#options.clock.monotonicMs());
  }

  /** The brokers that have not answered the client's claim. */
  missingOf(clientId: string): string[] {
    return [...this.#options.cluster.unreachable(), ...this.#claims.unansweredOf(clientId)];
  }

  /** Call periodically. */
  sweep(): void {
    const { messageRouter, store, log } = this.#options;
    for (const session of messageRouter.connectedSessions()) this.continueMove(session);
    const forgotten = trimKnown([...store.state.sessions.values()].filter((session) => !this.#isArriving(session)));
    if (forgotten > 0) log.warn({ forgotten }, 'forgot message ids; an unreachable broker may repeat those messages');
  }

  #isArriving({ clientId, move }: Session): boolean {
    return [...(move?.from ?? [])].some((from) => from.includes(STAND_IN) || this.#mover.isTaking(clientId, from));
  }

  /**
   * Asks again the reachable brokers that may have a copy of a connected client's session, and forgets the removed ones. Deduplication ids
   * accumulate until then.
   */
  continueMove({ clientId, move }: Session, except: readonly string[] = []): void {
    const { cluster } = this.#options;
    for (const from of move?.from ?? []) {
      if (except.includes(from) || from.includes(STAND_IN) || cluster.unreachable().includes(from)) continue;
      if (cluster.reachable().includes(from)) this.#fetch(clientId, from);
      else this.sessions.finish(clientId, from).catch(() => {});
    }
  }

  /** Adds to `holders` the brokers that may have a copy of the session, and have returned or answered since the client's claim. */
  withReturned({ clientId, move }: Session, holders: readonly string[]): readonly string[] {
    if (move === undefined || holders.includes(STAND_IN)) return holders;
    const claimMs = this.claimMsOf(clientId) ?? 0;
    const returned = this.#options.cluster
      .reachable()
      .filter(
        (from) =>
          move.from.has(from) &&
          ((this.#joinedMs.get(from) ?? 0) > claimMs || !this.#claims.unansweredOf(clientId).includes(from)) &&
          !this.failover?.isObsolete(clientId, from),
      );
    return [...new Set([...holders, ...returned])];
  }

  /**
   * Merges a returning broker's copies into the connected clients' sessions. Their delivery pauses meanwhile, because that broker's backlog
   * may hold messages that it has delivered to them itself.
   */
  #mergeFrom(from: string): void {
    const { messageRouter } = this.#options;
    for (const session of messageRouter.connectedSessions()) {
      const { clientId, move } = session;
      const claimMs = move?.from.has(from) ? this.claimMsOf(clientId) : undefined;
      if (claimMs === undefined || this.#arrivals.has(clientId) || this.failover?.isObsolete(clientId, from)) continue;
      const resume = messageRouter.senderOf(session)?.pause?.();
      void this.#mover.take(clientId, claimMs, [from]).then(resume);
    }
  }

  /** Discards an offline session whose client has made a clean start at `broker`, unless it was resumed here without that broker. */
  endIfReplaced(clientId: string, broker: string): void {
    const { store } = this.#options;
    const session = store.state.sessions.get(clientId);
    if (session === undefined || session.move?.from.has(broker) || standbyFor(session).length > 0) return;
    if (!this.isClaimed(clientId) && !store.isEnding(clientId)) this.#discard(clientId);
  }

  #discard(clientId: string): void {
    const { offline, log } = this.#options;
    this.#mover.abort(clientId);
    offline.end(clientId).then(
      () => log.info({ clientId }, 'persistent session discarded; its client started a new session on another broker'),
      (error: unknown) =>
        log.warn({ code: codeOf(error), clientId, error: messageOf(error) }, 'failed to discard a persistent session'),
    );
  }

  /** Resolves, once the client may connect, with the other brokers that hold a session for it. Throws SESSION_TAKEN_OVER. */
  claim(request: ClaimRequest): Promise<string[]> {
    // Abort any session migration for an older connection, which would continue under an obsolete claim.
    this.#mover.abort(request.clientId);
    this.evacuation?.withdraw(request.clientId);
    const claimed = this.#claims.claim(request);
    const { failover } = this;
    return failover === undefined ? claimed : claimed.then((holders) => this.#admit(failover, request, holders));
  }

  async #admit(failover: Failover, request: ClaimRequest, holders: string[]): Promise<string[]> {
    const { clientId, connection } = request;
    const current = holders.filter((from) => !failover.isObsolete(clientId, from));
    const arrival = { ...Promise.withResolvers<void>(), connection, holders: new Set(current) };
    this.#arrivals.set(clientId, arrival);
    const isExpected = await failover.admit(request, current.length > 0, [...this.#claims.unansweredOf(clientId)]);
    if (isExpected) return [STAND_IN];
    if (this.#arrivals.get(clientId) === arrival) this.#arrivals.delete(clientId);
    return [...arrival.holders];
  }

  /** Completes a session that was adopted here, so that delivery can start. */
  async endAdoption(clientId: string, from: string): Promise<void> {
    await this.sessions.finish(clientId, from);
    this.#arrivals.get(clientId)?.resolve();
  }

  claimAgain(broker: string): void {
    this.#claims.repeat(broker);
  }

  /** The timestamp of the claim with which the client is connected here. */
  claimMsOf(clientId: string): number | undefined {
    return this.#claims.stampOf(clientId);
  }

  latestClaim(clientId: string): SeenClaim | undefined {
    return this.#claims.latestOf(clientId);
  }

  isClaimed(clientId: string): boolean {
    return this.#claims.stampOf(clientId) !== undefined;
  }

  /** Whether a session may move without its client: nothing uses it here, and the client has not just connected anywhere. */
  isIdle(clientId: string): boolean {
    const { store, cluster } = this.#options;
    if (this.isClaimed(clientId) || this.sessions.isConnected(clientId) || store.isEnding(clientId)) return false;
    if (this.failover?.isObsolete(clientId, cluster.brokerId)) return false;
    return this.#claims.isCurrent(clientId, store.hlc.now() - CLAIM_SETTLED_MS, cluster.brokerId);
  }

  isTaking(clientId: string, from: string): boolean {
    return this.#mover.isTaking(clientId, from);
  }

  /**
   * Creates a session that the draining broker `from` has offered, and fetches its contents in the background. `importId` is a random
   * number below 1 that identifies the transfer.
   */
  async takeOffered({ clientId, username, expiry, offlineMs }: Offer, from: string, importId: number): Promise<void> {
    const { store, offline } = this.#options;
    this.evacuation?.withdraw(clientId);
    const existing = store.state.sessions.get(clientId);
    const isLatest = existing === undefined || offline.offlineMs(existing) > offlineMs;
    await Promise.all([
      store.commit({ kind: 'session', clientId, username, isGateway: false }),
      isLatest && store.commit({ kind: 'expiry', clientId, expiry }),
      // Installing an empty image marks the session as migrating, which protects it from eviction.
      this.sessions.install(clientId, from, EMPTY),
    ]);
    if (this.isClaimed(clientId)) return;
    if (isLatest) offline.restore(clientId, offlineMs);
    if (this.isIdle(clientId)) this.#mover.fetch(clientId, importId, from);
    else if (existing === undefined) await offline.end(clientId);
  }

  /** Migrates the client's session here from the brokers in `holders`. Resolves once delivery may start. */
  async take(clientId: string, holders: readonly string[]): Promise<void> {
    const arrival = this.#arrivals.get(clientId);
    if (arrival !== undefined && holders.includes(STAND_IN)) {
      await waitAtMost(this.#options.clock, this.#options.transferTimeoutMs, arrival.promise);
      if (this.#arrivals.get(clientId) !== arrival) return;
      this.#arrivals.delete(clientId);
      return this.take(clientId, [...arrival.holders]);
    }
    const stampMs = this.#claims.stampOf(clientId);
    if (stampMs === undefined) return;
    const unfinished = await this.#mover.take(clientId, stampMs, holders);
    // A holder that answered the claim and then fell silent keeps its copy, which must not repeat what is delivered from now on.
    if (this.#claims.stampOf(clientId) === stampMs) await this.#expectFrom(clientId, unfinished);
  }

  /** Fetches any remaining session state from `from` in the background. */
  #fetch(clientId: string, from: string): void {
    if (this.failover?.isObsolete(clientId, from)) return;
    const arrival = this.#arrivals.get(clientId);
    arrival?.holders.add(from);
    arrival?.resolve();
    const stampMs = this.#claims.stampOf(clientId);
    if (stampMs !== undefined && arrival === undefined) this.#mover.fetch(clientId, stampMs, from);
  }

  /** Call when a connection ends. Idempotent, and safe without a claim. */
  gone(clientId: string, connection: number): void {
    this.#claims.gone(clientId, connection);
    if (this.#arrivals.get(clientId)?.connection === connection) this.#arrivals.delete(clientId);
  }

  stop(): void {
    this.#claims.stop();
    this.#mover.stop();
  }
}
