import { HLC_AHEAD_MS_MAX, HLC_COUNTS, type HlcClock } from '../../core/base/time/index.ts';
import { type Answer, type Claim, isGreater, type SentClaim } from './claim.ts';
import type { ClaimEffect, ClaimEvent } from './claim-events.ts';
import { type SeenClaim, SeenClaims } from './seen-claims.ts';

/**
 * Keeps each client id connected at only one broker. Last writer wins, by (timestamp, broker).
 *
 * On CONNECT a broker sends a claim to every reachable broker, and admits the client once all respond or a deadline passes.
 * Claims are retried until answered, and a broker that becomes reachable gets all live claims. So of two conflicting brokers at
 * least one sees the other's claim, and both apply the same order.
 *
 * Clock skew: a broker rejects timestamps too far ahead (core/base/time/hlc.ts), or the faster clock would always win. It responds
 * `ahead` with its own timestamp, and after RETRY_DELAY_MS the claim is resent just above that, so each pair compares on its
 * slower clock. The latest claim is remembered after its client leaves, so a broker translates slower brokers' timestamps to its
 * own clock. After a clock correction, the affected claims are reissued.
 */
export interface ClaimMachineOptions {
  brokerId: string;
  hlc: Pick<HlcClock, 'now' | 'receive'>;
  /** How long a client waits for reachable brokers to respond. */
  timeoutMs: number;
  /** The local persistent session, if any. Its username is undefined while it has no owner. */
  sessionOf: (clientId: string) => { username: string | undefined } | undefined;
  /** Called for another broker's claim if it is the newest, before it is answered. */
  onClaimed?: ((clientId: string, broker: string, isClean: boolean) => void) | undefined;
}

interface Entry {
  claim: Claim;
  /** This claim's substitute timestamps, for the brokers that rejected the original as too far ahead of their clocks. */
  stampsMs: Map<string, number> | undefined;
  /** The claiming connection, preceded by any admitted one that it will replace. */
  connections: number[];
  deadlineMs: number;
  /** The brokers that have not responded yet. Never mutated, so that connections can share the usual empty array. */
  unanswered: readonly string[];
  holders: readonly string[];
  retryAtMs: number;
  retryDelayMs: number;
}

const RETRY_DELAY_MS = 100;
const RETRY_DELAY_MS_MAX = 5_000;

export class ClaimMachine {
  readonly #options: ClaimMachineOptions;
  readonly #entries = new Map<string, Entry>();
  /** Entries awaiting a response. */
  readonly #waiting = new Set<Entry>();
  readonly #reachable = new Set<string>();
  readonly #seen = new SeenClaims();
  /** The highest timestamp received from each broker. */
  readonly #heardMs = new Map<string, number>();
  /** How far the local clock is ahead of each broker's, where that exceeds the tolerated skew. */
  readonly #aheadMs = new Map<string, number>();
  #effects: ClaimEffect[] = [];

  constructor(options: ClaimMachineOptions) {
    this.#options = options;
  }

  step(event: ClaimEvent, nowMs: number): ClaimEffect[] {
    this.#effects = [];
    switch (event.type) {
      case 'connect':
        this.#connect(event, nowMs);
        break;
      case 'gone':
        this.#gone(event.clientId, event.connection);
        break;
      case 'claims':
        this.#effects.push({
          type: 'answer',
          to: event.from,
          answers: event.claims.map((c) => this.#judge(c, event.from)),
        });
        break;
      case 'answers':
        for (const answer of event.answers) this.#answered(answer, event.from, nowMs);
        break;
      case 'reachable':
        this.#reachableChanged(event.joined, event.left, nowMs);
        break;
      case 'putBack':
        this.#putBack(event.aboveMs, nowMs);
        break;
      case 'tick':
        this.#tick(nowMs);
        break;
      default:
        event satisfies never;
    }
    return this.#effects;
  }

  /** Monotonic time of the next tick; undefined if nothing is pending. */
  nextDueMs(): number | undefined {
    let next: number | undefined;
    for (const entry of this.#waiting) {
      const dueMs = entry.claim.isLive ? entry.retryAtMs : Math.min(entry.retryAtMs, entry.deadlineMs);
      if (next === undefined || dueMs < next) next = dueMs;
    }
    return next;
  }

  /** Whether no newer claim is known. Only the newest may take over the session. */
  isCurrent(clientId: string, stampMs: number, broker: string): boolean {
    return this.#seen.isCurrent(clientId, this.#toLocalTime(stampMs, broker), broker);
  }

  /** The timestamp of this broker's claim, which authorizes session transfers. */
  stampOf(clientId: string): number | undefined {
    return this.#entries.get(clientId)?.claim.stampMs;
  }

  latestOf(clientId: string): SeenClaim | undefined {
    return this.#seen.get(clientId);
  }

  unansweredOf(clientId: string): readonly string[] {
    return this.#entries.get(clientId)?.unanswered ?? [];
  }

  #connect(event: ClaimEvent & { type: 'connect' }, nowMs: number): void {
    const { clientId, connection, username, isClean } = event;
    const stampMs = this.#options.hlc.now();
    const before = this.#entries.get(clientId);
    if (before !== undefined) {
      this.#waiting.delete(before);
      const pending = before.claim.isLive ? undefined : before.connections.pop();
      if (pending !== undefined) {
        this.#effects.push({ type: 'close', clientId, connection: pending, by: this.#options.brokerId });
      }
    }
    const entry: Entry = {
      claim: { clientId, stampMs, username, isClean, isLive: false },
      stampsMs: undefined,
      connections: (before?.connections ?? []).concat(connection),
      deadlineMs: nowMs + this.#options.timeoutMs,
      unanswered: [...this.#reachable],
      holders: [],
      retryAtMs: nowMs + RETRY_DELAY_MS,
      retryDelayMs: RETRY_DELAY_MS,
    };
    this.#entries.set(clientId, entry);
    this.#seen.note(clientId, stampMs, this.#options.brokerId);
    if (entry.unanswered.length === 0) {
      this.#admit(entry, nowMs);
      return;
    }
    this.#waiting.add(entry);
    for (const to of entry.unanswered) this.#sendClaims(to, [entry]);
  }

  #gone(clientId: string, connection: number): void {
    const entry = this.#entries.get(clientId);
    if (entry === undefined) return;
    entry.connections = entry.connections.filter((each) => each !== connection);
    if (entry.connections.length === 0) this.#forget(entry);
  }

  #judge(claim: SentClaim, from: string): Answer {
    const { clientId, stampMs, sentMs, isLive, username } = claim;
    this.#compareClocks(sentMs, from);
    const isPlausible = this.#observe(stampMs, from);
    const isLatest = this.isCurrent(clientId, stampMs, from);
    const answer = (verdict: Answer['verdict'], hasSession: boolean): Answer => {
      return { clientId, stampMs, verdict, hasSession, seenStampMs: this.#options.hlc.now() };
    };
    if (!isPlausible) return answer('ahead', false);
    if (isLatest) this.#seen.note(clientId, this.#toLocalTime(stampMs, from), from);
    if (isLatest) this.#options.onClaimed?.(clientId, from, claim.isClean);
    const entry = this.#entries.get(clientId);
    if (entry !== undefined) {
      if (!isGreater(stampMs, from, claimFor(entry, from).stampMs, this.#options.brokerId))
        return answer('held', false);
      this.#lose(entry, from);
    }
    const session = this.#options.sessionOf(clientId);
    // A session that is stored under a bare client id may be another account's, and must be neither handed over nor ended.
    if (session === undefined || (session.username ?? username) !== username) return answer('free', false);
    if (claim.isClean && isLive && isLatest) this.#effects.push({ type: 'end', clientId });
    return answer('free', true);
  }

  #answered(answer: Answer, from: string, nowMs: number): void {
    this.#observe(answer.seenStampMs, from);
    const entry = this.#entries.get(answer.clientId);
    if (entry === undefined || claimFor(entry, from).stampMs !== answer.stampMs) return;
    const { isLive, isClean } = entry.claim;
    if (answer.verdict === 'ahead') {
      this.#restamp(entry, from, answer.seenStampMs);
      return;
    }
    if (answer.verdict === 'held') {
      this.#lose(entry, from);
      return;
    }
    if (answer.hasSession && isLive && isClean) {
      // Repeat a clean-session claim until the other broker confirms that it has discarded its session.
      entry.unanswered = including(entry.unanswered, from);
    } else {
      entry.unanswered = without(entry.unanswered, from);
      if (answer.hasSession) entry.holders = including(entry.holders, from);
      if (answer.hasSession && isLive) this.#effects.push({ type: 'fetch', clientId: answer.clientId, from });
    }
    this.#settle(entry, nowMs);
  }

  #reachableChanged(joined: readonly string[], left: readonly string[], nowMs: number): void {
    for (const broker of left) this.#reachable.delete(broker);
    for (const broker of joined) this.#reachable.add(broker);
    for (const entry of this.#entries.values()) {
      for (const broker of left) entry.unanswered = without(entry.unanswered, broker);
      for (const broker of joined) entry.unanswered = including(entry.unanswered, broker);
      if (joined.length > 0) this.#delayRetry(entry, nowMs, RETRY_DELAY_MS);
      this.#settle(entry, nowMs);
    }
    for (const to of joined) this.#sendClaims(to, this.#entries.values());
  }

  #tick(nowMs: number): void {
    const again = new Map<string, Entry[]>();
    for (const entry of [...this.#waiting]) {
      if (!entry.claim.isLive && entry.deadlineMs <= nowMs) this.#admit(entry, nowMs);
      if (entry.retryAtMs > nowMs) continue;
      for (const to of entry.unanswered) {
        const entries = again.get(to);
        if (entries === undefined) again.set(to, [entry]);
        else entries.push(entry);
      }
      this.#delayRetry(entry, nowMs, Math.min(entry.retryDelayMs * 2, RETRY_DELAY_MS_MAX));
    }
    for (const [to, entries] of again) this.#sendClaims(to, entries);
  }

  #sendClaims(to: string, entries: Iterable<Entry>): void {
    const sentMs = this.#options.hlc.now();
    const claims = [...entries].map((entry) => ({ ...claimFor(entry, to), sentMs }));
    if (claims.length > 0) this.#effects.push({ type: 'claim', to, claims });
  }

  /** Reissues the claims made while the clock was ahead. */
  #putBack(aboveMs: number, nowMs: number): void {
    this.#seen.forgetAbove(aboveMs);
    this.#aheadMs.clear();
    for (const entry of this.#entries.values()) {
      if (entry.claim.stampMs <= aboveMs) continue;
      entry.claim = { ...entry.claim, stampMs: this.#options.hlc.now() };
      entry.stampsMs = undefined;
      this.#seen.note(entry.claim.clientId, entry.claim.stampMs, this.#options.brokerId);
      entry.unanswered = [...this.#reachable];
      entry.retryAtMs = nowMs;
      entry.retryDelayMs = RETRY_DELAY_MS;
      this.#settle(entry, nowMs);
    }
  }

  /**
   * Picks a timestamp that a broker with a slower clock accepts: just above the one that it reported. The first attempt also
   * exceeds its earlier claims, so that earlier decisions stand; those claims may predate a step of its clock.
   */
  #restamp(entry: Entry, to: string, seenStampMs: number): void {
    entry.stampsMs ??= new Map();
    const aboveMs = entry.stampsMs.has(to) ? seenStampMs : (this.#heardMs.get(to) as number);
    entry.stampsMs.set(to, aboveMs + 1 / HLC_COUNTS);
    entry.unanswered = including(entry.unanswered, to);
    this.#waiting.add(entry);
  }

  /** Observes a remote timestamp; false if it is too far ahead. */
  #observe(stampMs: number, from: string): boolean {
    this.#heardMs.set(from, Math.max(this.#heardMs.get(from) ?? 0, stampMs));
    return this.#options.hlc.receive(stampMs, from);
  }

  /** Updates the estimated clock offset to `from`. Ignores small changes, so that a resent claim translates to the same time. */
  #compareClocks(sentMs: number, from: string): void {
    const aheadMs = Math.max(0, this.#options.hlc.now() - sentMs);
    const knownMs = this.#aheadMs.get(from) ?? 0;
    if (Math.abs(aheadMs - knownMs) > HLC_AHEAD_MS_MAX) this.#aheadMs.set(from, aheadMs);
  }

  /** Translates a remote timestamp to the local clock. */
  #toLocalTime(stampMs: number, broker: string): number {
    return stampMs + (this.#aheadMs.get(broker) ?? 0);
  }

  /** Admits the client once all brokers have responded, and updates the waiting set. */
  #settle(entry: Entry, nowMs: number): void {
    if (entry.unanswered.length === 0 && !entry.claim.isLive) this.#admit(entry, nowMs);
    else if (entry.unanswered.length === 0) this.#waiting.delete(entry);
    else this.#waiting.add(entry);
  }

  #admit(entry: Entry, nowMs: number): void {
    const { clientId, isClean } = entry.claim;
    const connection = entry.connections.at(-1) as number;
    entry.claim = { ...entry.claim, isLive: true };
    const holders = entry.holders.filter((broker) => this.#reachable.has(broker)).sort();
    this.#effects.push({ type: 'admit', clientId, connection, holders: isClean ? [] : holders });
    if (isClean) {
      for (const to of holders) {
        entry.unanswered = including(entry.unanswered, to);
        this.#sendClaims(to, [entry]);
      }
      if (holders.length > 0) this.#delayRetry(entry, nowMs, RETRY_DELAY_MS);
    }
    this.#settle(entry, nowMs);
  }

  #lose(entry: Entry, by: string): void {
    const { clientId } = entry.claim;
    for (const connection of entry.connections) this.#effects.push({ type: 'close', clientId, connection, by });
    this.#forget(entry);
  }

  #forget(entry: Entry): void {
    this.#waiting.delete(entry);
    this.#entries.delete(entry.claim.clientId);
  }

  #delayRetry(entry: Entry, nowMs: number, delayMs: number): void {
    entry.retryDelayMs = delayMs;
    entry.retryAtMs = nowMs + delayMs;
  }
}

const including = (brokers: readonly string[], broker: string): readonly string[] =>
  brokers.includes(broker) ? brokers : brokers.concat(broker);
const without = (brokers: readonly string[], broker: string): readonly string[] =>
  brokers.toSpliced(brokers.indexOf(broker), brokers.includes(broker) ? 1 : 0);

/** The claim as sent to one broker. */
function claimFor({ claim, stampsMs }: Entry, to: string): Claim {
  const stampMs = stampsMs?.get(to);
  return stampMs === undefined ? claim : { ...claim, stampMs };
}
