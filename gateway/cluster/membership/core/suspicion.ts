import type { SwimOptions } from './options.ts';

type TimeoutOptions = Pick<
  SwimOptions,
  'probePeriodMs' | 'suspicionPeriods' | 'suspicionMaxFactor' | 'confirmationsMax'
>;

/**
 * How long a suspicion stands before its member is declared dead. It begins long and falls with each member that confirms it (Lifeguard,
 * section IV-B):
 *
 *     min = suspicionPeriods * max(1, log10(members)) * probePeriodMs
 *     max = suspicionMaxFactor * min
 *     timeout = max - (max - min) * log(confirmations + 1) / log(confirmationsNeeded + 1)
 *
 * A member that is alone with its suspicions, since its own network or machine is bad, waits six times as long as one whom
 * others confirm. Who suspects and who is suspected cannot confirm: among two members the time-out is the least.
 */
export function suspicionTimeoutMs(members: number, confirmations: number, options: TimeoutOptions): number {
  const { probePeriodMs, suspicionPeriods, suspicionMaxFactor } = options;
  const minMs = suspicionPeriods * Math.max(1, Math.log10(Math.max(1, members))) * probePeriodMs;
  const needed = confirmationsNeeded(members, options);
  if (confirmations >= needed) return minMs;
  const maxMs = suspicionMaxFactor * minMs;
  return maxMs - ((maxMs - minMs) * Math.log(confirmations + 1)) / Math.log(needed + 1);
}

export function confirmationsNeeded(members: number, { confirmationsMax }: TimeoutOptions): number {
  return Math.max(0, Math.min(confirmationsMax, members - 2));
}

/** A suspicion under way, at one member. */
export class Suspicion {
  readonly #options: TimeoutOptions;
  readonly #members: number;
  readonly #accusers: Set<string>;
  /** Who raised it, as far as is known here. */
  readonly accuser: string;
  #startMs: number;
  #refusedDeadlineMs = Number.POSITIVE_INFINITY;
  #deadlineMs: number;

  constructor(options: TimeoutOptions, members: number, accuser: string, startMs: number) {
    this.#options = options;
    this.#members = members;
    this.accuser = accuser;
    this.#accusers = new Set([accuser]);
    this.#startMs = startMs;
    this.#deadlineMs = this.#deadline();
  }

  /** When it was raised, as far as this process has not stood still since. */
  get startMs(): number {
    return this.#startMs;
  }

  get confirmations(): number {
    return this.#accusers.size - 1;
  }

  /** From then on the member is dead, unless the suspicion was refuted. */
  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** Another member suspects the same. False when that changes nothing. */
  confirm(accuser: string): boolean {
    if (this.#accusers.has(accuser) || this.confirmations >= confirmationsNeeded(this.#members, this.#options))
      return false;
    this.#accusers.add(accuser);
    this.#deadlineMs = this.#deadline();
    return true;
  }

  /** The port of the suspect refuses: no confirmation is waited for. */
  refused(deadlineMs: number): void {
    this.#refusedDeadlineMs = Math.min(this.#refusedDeadlineMs, deadlineMs);
    this.#deadlineMs = this.#deadline();
  }

  /** This process stood still, and heard nothing that would have contradicted: that time does not count. */
  postpone(byMs: number): void {
    this.#startMs += byMs;
    this.#refusedDeadlineMs += byMs;
    this.#deadlineMs = this.#deadline();
  }

  #deadline(): number {
    const timeoutMs = suspicionTimeoutMs(this.#members, this.confirmations, this.#options);
    return Math.min(this.#startMs + timeoutMs, this.#refusedDeadlineMs);
  }
}
