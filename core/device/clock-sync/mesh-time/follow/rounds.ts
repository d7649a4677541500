import type { Random } from '../../../../base/random/index.ts';
import type { FollowerOptions } from './options.ts';

/** A round's result: a server sent the time, responded without having it, or did not respond. */
export type RoundOutcome = 'well' | 'unready' | 'silent';

/**
 * Schedules a follower's requests in rounds, at growing intervals while they succeed. After a round without a response it tries
 * the next server at once, and backs off once all have failed.
 */
export class Rounds {
  readonly #options: FollowerOptions;
  readonly #random: Random;
  #server = 0;
  #asksLeft: number;
  #dueMs: number;
  #intervalMs: number;
  #outcome: RoundOutcome = 'silent';
  #unanswered = 0;
  #silentInRow = 0;

  constructor(options: FollowerOptions, random: Random, nowMs: number) {
    this.#options = options;
    this.#random = random;
    this.#intervalMs = options.intervalMsMin;
    this.#asksLeft = options.asksAtStart;
    this.#dueMs = nowMs;
  }

  get dueMs(): number {
    return this.#dueMs;
  }

  get server(): string {
    return this.#options.servers[this.#server] as string;
  }

  /** Starts a round now, because the servers have become reachable. */
  restart(nowMs: number): void {
    this.#silentInRow = 0;
    this.#intervalMs = this.#options.intervalMsMin;
    this.#begin(this.#options.asksAtStart, nowMs);
  }

  /** Returns 'ask' if a request to `server` is due, or the outcome of a finished round. A failed round has already switched servers. */
  next(nowMs: number): 'ask' | RoundOutcome | undefined {
    if (nowMs < this.#dueMs) return undefined;
    if (this.#asksLeft === 0) return this.#end(nowMs);
    this.#asksLeft -= 1;
    this.#unanswered += 1;
    const { spacingMs, answerTimeoutMs } = this.#options;
    this.#dueMs = nowMs + (this.#asksLeft > 0 ? spacingMs : answerTimeoutMs);
    return 'ask';
  }

  /** Records a response from any round. After the last outstanding one, the following `next` call ends the round. */
  answered(hasTime: boolean, nowMs: number): void {
    if (hasTime) this.#outcome = 'well';
    else if (this.#outcome === 'silent') this.#outcome = 'unready';
    this.#unanswered = Math.max(0, this.#unanswered - 1);
    if (this.#asksLeft === 0 && this.#unanswered === 0) this.#dueMs = Math.min(this.#dueMs, nowMs);
  }

  /** Returns to the shortest interval, because the estimate is unreliable. */
  doubt(): void {
    this.#intervalMs = this.#options.intervalMsMin;
  }

  #end(nowMs: number): RoundOutcome {
    const { servers, asksPerRound, intervalMsMin, intervalMsMax, silentIntervalMsMax } = this.#options;
    const outcome = this.#outcome;
    const isFirstFailure = this.#silentInRow === 0;
    this.#silentInRow = outcome === 'silent' ? this.#silentInRow + 1 : 0;
    if (outcome !== 'well') this.#server = (this.#server + 1) % servers.length;
    if (outcome === 'unready' || (outcome === 'silent' && isFirstFailure)) this.#intervalMs = intervalMsMin;
    const isAnotherLeft = outcome === 'silent' && this.#silentInRow % servers.length !== 0;
    const isStable = outcome === 'well' && this.#intervalMs === intervalMsMax;
    const asks = (isStable ? this.#options.asksWhenStable : undefined) ?? asksPerRound;
    this.#begin(asks, nowMs + (isAnotherLeft ? 0 : this.#jittered(this.#intervalMs)));
    const longestMs = outcome === 'silent' ? silentIntervalMsMax : intervalMsMax;
    if (!isAnotherLeft) this.#intervalMs = Math.min(longestMs, this.#intervalMs * 2);
    return outcome;
  }

  #begin(asks: number, atMs: number): void {
    this.#asksLeft = asks;
    this.#unanswered = 0;
    this.#outcome = 'silent';
    this.#dueMs = atMs;
  }

  #jittered(intervalMs: number): number {
    return intervalMs * (1 + this.#options.jitter * (2 * this.#random.next() - 1));
  }
}
