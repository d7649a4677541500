import { LatticeError } from '../../core/base/errors/index.ts';
import type { Clock, HlcClock, Timer } from '../../core/base/time/index.ts';
import type { Cluster } from '../federation/index.ts';
import { clientIdOf } from '../persistence/state/index.ts';
import { decodeAnswers, decodeClaims, encodeLists } from './claim.ts';
import type { ClaimEffect, ClaimEvent } from './claim-events.ts';
import { ClaimMachine, type ClaimMachineOptions } from './claim-machine.ts';
import type { SeenClaim } from './seen-claims.ts';

export interface ClaimsOptions {
  cluster: Cluster;
  clock: Clock;
  hlc: HlcClock;
  /** How long a client waits for the other brokers. */
  timeoutMs: number;
  sessionOf: ClaimMachineOptions['sessionOf'];
  onClaimed?: (clientId: string, broker: string, isClean: boolean) => void;
  close: (clientId: string, connection: number, error: LatticeError) => void;
  /** Discards the session of a client that started a clean one elsewhere. */
  end: (clientId: string) => void;
  /** Called when another broker turns out to have a session for an admitted client. */
  fetch: (clientId: string, from: string) => void;
}

export interface ClaimRequest {
  clientId: string;
  /** Unique within this process. */
  connection: number;
  username: string;
  isClean: boolean;
}

interface Waiting {
  admit: (holders: string[]) => void;
  refuse: (error: LatticeError) => void;
}

const CLAIM = 'claim';
const ANSWER = 'claim-answer';
const DATAGRAM_BYTES_MAX = 200 * 1_024;

/** Connects ClaimMachine to the cluster and timers. */
export class Claims {
  readonly #options: ClaimsOptions;
  readonly #machine: ClaimMachine;
  readonly #waiting = new Map<number, Waiting>();
  readonly #stops: (() => void)[] = [];
  #timer: Timer | undefined;
  #timerDueMs = Number.POSITIVE_INFINITY;
  #isStopped = false;

  constructor(options: ClaimsOptions) {
    this.#options = options;
    const { cluster, hlc, timeoutMs, sessionOf, onClaimed } = options;
    this.#machine = new ClaimMachine({ brokerId: cluster.brokerId, hlc, timeoutMs, sessionOf, onClaimed });
    this.#stops.push(
      // Deferred, because the clock step may be detected inside step().
      hlc.onPutBack(({ aboveMs }) => queueMicrotask(() => this.#step({ type: 'putBack', aboveMs }))),
      cluster.onReachableChanged((joined, left) => this.#step({ type: 'reachable', joined, left })),
      cluster.onDatagram(CLAIM, (from, body) => {
        const claims = decodeClaims(body);
        if (claims !== undefined) this.#step({ type: 'claims', from, claims });
      }),
      cluster.onDatagram(ANSWER, (from, body) => {
        const answers = decodeAnswers(body);
        if (answers !== undefined) this.#step({ type: 'answers', from, answers });
      }),
    );
    this.#step({ type: 'reachable', joined: cluster.reachable(), left: [] });
  }

  /**
   * Resolves, once the client may connect, with the sorted brokers that have a session for it. Throws SESSION_TAKEN_OVER
   * if a later connection has won.
   */
  claim({ clientId, connection, username, isClean }: ClaimRequest): Promise<string[]> {
    return new Promise((admit, refuse) => {
      this.#waiting.set(connection, { admit, refuse });
      this.#step({ type: 'connect', clientId, connection, username, isClean });
    });
  }

  /** Call when a connection ends, even one without a claim. */
  gone(clientId: string, connection: number): void {
    this.#waiting.delete(connection);
    this.#step({ type: 'gone', clientId, connection });
  }

  /** Whether another broker's claim is the newest known for its client id. */
  isCurrent(clientId: string, stampMs: number, broker: string): boolean {
    return this.#machine.isCurrent(clientId, stampMs, broker);
  }

  /** Undefined if this broker has no claim. */
  stampOf(clientId: string): number | undefined {
    return this.#machine.stampOf(clientId);
  }

  /** The newest claim known here, from any broker. */
  latestOf(clientId: string): SeenClaim | undefined {
    return this.#machine.latestOf(clientId);
  }

  /** The reachable brokers that have not responded to this broker's claim. */
  unansweredOf(clientId: string): readonly string[] {
    return this.#machine.unansweredOf(clientId);
  }

  /** Repeats every claim to a broker that has gained sessions. */
  repeat(to: string): void {
    if (this.#options.cluster.reachable().includes(to)) this.#step({ type: 'reachable', joined: [to], left: [] });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const stop of this.#stops.splice(0)) stop();
  }

  #step(event: ClaimEvent): void {
    if (this.#isStopped) return;
    for (const effect of this.#machine.step(event, this.#options.clock.monotonicMs())) this.#carryOut(effect);
    this.#setTimer();
  }

  #carryOut(effect: ClaimEffect): void {
    const { cluster, close, end, fetch } = this.#options;
    switch (effect.type) {
      case 'claim':
        for (const body of encodeLists(effect.claims, DATAGRAM_BYTES_MAX)) cluster.send(effect.to, CLAIM, body);
        return;
      case 'answer':
        for (const body of encodeLists(effect.answers, DATAGRAM_BYTES_MAX)) cluster.send(effect.to, ANSWER, body);
        return;
      case 'admit':
        this.#waiting.get(effect.connection)?.admit(effect.holders);
        this.#waiting.delete(effect.connection);
        return;
      case 'close': {
        const { clientId, connection, by } = effect;
        const detail = `"${clientIdOf(clientId)}" has connected at the broker "${by}".`;
        const error = new LatticeError('SESSION_TAKEN_OVER', detail);
        const waiting = this.#waiting.get(connection);
        this.#waiting.delete(connection);
        if (waiting === undefined) close(clientId, connection, error);
        else waiting.refuse(error);
        return;
      }
      case 'fetch':
        fetch(effect.clientId, effect.from);
        return;
      case 'end':
        end(effect.clientId);
        return;
      default:
        effect satisfies never;
    }
  }

  #setTimer(): void {
    const dueMs = this.#machine.nextDueMs() ?? Number.POSITIVE_INFINITY;
    if (dueMs === this.#timerDueMs) return;
    this.#timer?.cancel();
    this.#timerDueMs = dueMs;
    if (dueMs === Number.POSITIVE_INFINITY) return;
    const { clock } = this.#options;
    this.#timer = clock.setTimer(Math.max(0, dueMs - clock.monotonicMs()), () => {
      this.#timerDueMs = Number.POSITIVE_INFINITY;
      this.#step({ type: 'tick' });
    });
  }
}
