import { type Random, randomDigits } from '../../../../base/random/index.ts';
import { type Estimate, LineTracker } from '../line-tracker.ts';
import { type MeshTime, type Quality, SlewedClock, type TimeKind } from '../slewed-clock.ts';
import type { TimeAnswer, TimeQuestion } from './messages.ts';
import { DEVICE_WANDER_PPM_PER_S, type FollowerOptions } from './options.ts';
import { type RoundOutcome, Rounds } from './rounds.ts';

/*
 * Follows mesh time as a client of the gateways (Cristian 1989). It polls one gateway in rounds, keeps the fastest samples in
 * each direction (see LineTracker), and slews a local clock towards the line fitted to them. The clock is stepped after the first
 * round, and later only when far off, because mesh time stepped or the machine slept.
 *
 * Responses are matched by a random request id; duplicate and unsolicited ones are counted and ignored. The transport
 * authenticates the gateway: by broker ACL over MQTT, by HMAC over UDP.
 */

export type FollowerEvent =
  | { type: 'tick' }
  /** The servers have become reachable. */
  | { type: 'reachable' }
  /** receivedMs is monotonic time. */
  | { type: 'answer'; answer: TimeAnswer; receivedMs: number }
  /** An invalid or unauthenticated packet arrived. */
  | { type: 'malformed' };

export type FollowerEffect =
  /** Asks the caller to send a time request, immediately, because its send timestamp (t1) is the current time. */
  { type: 'ask'; server: string; question: TimeQuestion } | { type: 'note'; note: FollowerNote };

export type FollowerNote =
  | { kind: 'synchronised'; serverId: string; steppedByMs: number }
  | { kind: 'setForwards' | 'setBack'; serverId: string; byMs: number }
  | { kind: 'silent'; server: string }
  | { kind: 'heardAgain'; serverId: string };

export interface FollowerCounts {
  asked: number;
  answered: number;
  /** Responses to an unknown or expired request. */
  unasked: number;
  /** Duplicate responses. */
  replayed: number;
  malformed: number;
  /** Responses with inconsistent timestamps. */
  impossible: number;
  /** Responses from servers that have no mesh time. */
  unready: number;
}

interface SentRequest {
  t1Ms: number;
  isAnswered: boolean;
}

const REQUESTS_TRACKED_MAX = 64;

export class TimeFollower {
  readonly clock: SlewedClock;
  readonly #options: FollowerOptions;
  readonly #random: Random;
  readonly #tracker: LineTracker;
  readonly #rounds: Rounds;
  /** Requests by id, oldest first. At the limit the oldest is evicted, and a response to it counts as `unasked`. */
  readonly #requests = new Map<string, SentRequest>();
  readonly #counts = { asked: 0, answered: 0, unasked: 0, replayed: 0, malformed: 0, impossible: 0, unready: 0 };
  #last: TimeAnswer | undefined;
  #isSilent = false;
  #contradictions = 0;
  #effects: FollowerEffect[] = [];

  constructor(options: FollowerOptions, start: { monotonicMs: number; wallMs: number; random: Random }) {
    this.#options = options;
    this.#random = start.random;
    this.clock = new SlewedClock(start, options.slew);
    this.#tracker = new LineTracker(options.tracker);
    this.#rounds = new Rounds(options, start.random, start.monotonicMs);
  }

  get nextDueMs(): number {
    return this.#rounds.dueMs;
  }

  get kind(): TimeKind {
    return this.clock.kind;
  }

  get isSynchronised(): boolean {
    return this.clock.kind !== 'none';
  }

  /** The server that responded last. */
  get serverId(): string | undefined {
    return this.#last?.serverId;
  }

  get counts(): FollowerCounts {
    return { ...this.#counts };
  }

  at(monotonicMs: number): MeshTime {
    return this.clock.at(monotonicMs);
  }

  step(event: FollowerEvent, nowMs: number): FollowerEffect[] {
    this.#effects = [];
    switch (event.type) {
      case 'reachable':
        this.#rounds.restart(nowMs);
        break;
      case 'answer':
        this.#take(event.answer, event.receivedMs);
        break;
      case 'malformed':
        this.#counts.malformed += 1;
        break;
      case 'tick':
        break;
    }
    this.#proceed(nowMs);
    return this.#effects;
  }

  #proceed(nowMs: number): void {
    const { server } = this.#rounds;
    const due = this.#rounds.next(nowMs);
    if (due === 'ask') this.#ask(server, nowMs);
    else if (due !== undefined) this.#endRound(due, server, nowMs);
  }

  #ask(server: string, nowMs: number): void {
    const question: TimeQuestion = { id: this.#newId(), t1Ms: nowMs };
    const [oldest] = this.#requests.keys();
    if (this.#requests.size >= REQUESTS_TRACKED_MAX && oldest !== undefined) this.#requests.delete(oldest);
    this.#requests.set(question.id, { t1Ms: nowMs, isAnswered: false });
    this.#counts.asked += 1;
    this.#effects.push({ type: 'ask', server, question });
  }

  #take(answer: TimeAnswer, receivedMs: number): void {
    const asked = this.#requests.get(answer.id);
    if (asked === undefined) {
      this.#counts.unasked += 1;
      return;
    }
    if (asked.isAnswered) {
      this.#counts.replayed += 1;
      return;
    }
    asked.isAnswered = true;
    const { t1Ms, t2Ms, t3Ms, uncertaintyMs } = answer;
    if (answer.kind === 'none' || !Number.isFinite(uncertaintyMs)) {
      this.#counts.unready += 1;
      this.#rounds.answered(false, receivedMs);
      return;
    }
    const before = this.#tracker.impossible;
    const t4Ms = asked.t1Ms === t1Ms ? receivedMs : Number.NaN;
    if (this.#isAfterStep(answer, t4Ms)) this.#forget();
    this.#tracker.addExchange({ t1Ms: asked.t1Ms, t2Ms, t3Ms, t4Ms }, uncertaintyMs);
    if (this.#tracker.impossible > before) {
      this.#counts.impossible += 1;
      return;
    }
    this.#counts.answered += 1;
    this.#last = answer;
    this.#rounds.answered(true, receivedMs);
  }

  /** Whether the response differs from earlier ones by more than network delay can explain. */
  #isAfterStep({ t1Ms, t2Ms, t3Ms, uncertaintyMs }: TimeAnswer, t4Ms: number): boolean {
    const known = this.#tracker.estimate(t4Ms);
    if (known === undefined || !(t3Ms >= t2Ms && t3Ms - t2Ms <= t4Ms - t1Ms)) return false;
    const explainedMs = t4Ms - t1Ms + uncertaintyMs + known.uncertaintyMs;
    return Math.abs(t3Ms - known.line.shownMs) > explainedMs + this.#options.stepMsMin;
  }

  #forget(): void {
    this.#tracker.forget();
    this.#rounds.doubt();
  }

  #endRound(outcome: RoundOutcome, server: string, nowMs: number): void {
    if (outcome === 'silent' && !this.#isSilent) this.#note({ kind: 'silent', server });
    const estimate = outcome === 'well' ? this.#tracker.estimate(nowMs) : undefined;
    if (estimate !== undefined && this.#last !== undefined) this.#steer(estimate, this.#last, nowMs);
    if (outcome === 'well' && this.#isSilent)
      this.#note({ kind: 'heardAgain', serverId: this.#last?.serverId ?? server });
    this.#isSilent = outcome === 'silent';
  }

  #steer(estimate: Estimate, { kind, serverId }: TimeAnswer, nowMs: number): void {
    const { contradictions } = this.#tracker;
    if (contradictions > this.#contradictions) this.#rounds.doubt();
    this.#contradictions = contradictions;
    const quality: Quality = {
      kind,
      uncertaintyMs: estimate.uncertaintyMs,
      growthPpm: estimate.rateUncertaintyPpm,
      wanderPpmPerS: DEVICE_WANDER_PPM_PER_S,
    };
    const byMs = estimate.line.shownMs - this.clock.at(nowMs).ms;
    const isFirst = !this.isSynchronised;
    const isFarOff = Math.abs(byMs) > Math.max(this.#options.stepMsMin, estimate.uncertaintyMs);
    if (!isFirst && !isFarOff) {
      this.clock.follow(estimate.line, quality, nowMs);
      return;
    }
    this.clock.step(estimate.line, quality, nowMs);
    if (isFirst) this.#note({ kind: 'synchronised', serverId, steppedByMs: byMs });
    else this.#note({ kind: byMs > 0 ? 'setForwards' : 'setBack', serverId, byMs });
  }

  /** 64 bits in hex. */
  #newId(): string {
    return randomDigits(this.#random, 2, 16);
  }

  #note(note: FollowerNote): void {
    this.#effects.push({ type: 'note', note });
  }
}
