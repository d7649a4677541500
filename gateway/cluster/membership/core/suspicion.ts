import type { SwimOptions } from './options.ts';

type TimeoutOptions = Pick<
  SwimOptions,
  'probePeriodMs' | 'suspicionPeriods' | 'suspicionMaxFactor' | 'confirmationsMax'
>;

/**
 * The time until a suspect is declared dead. It starts long and shrinks with each confirmation (Lifeguard, section IV-B):
 *
 *     min = suspicionPeriods * max(1, log10(members)) * probePeriodMs
 *     max = suspicionMaxFactor * min
 *     timeout = max - (max - min) * log(confirmations + 1) / log(confirmationsNeeded + 1)
 *
 * So a member whose own network or machine is faulty, and whose suspicions stay unconfirmed, waits six times as long. Neither
 * accuser nor suspect can confirm, so a two-member site uses the minimum.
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

/** An open suspicion, as tracked by one member. */
export class Suspicion {
  readonly #options: TimeoutOptions;
  readonly #members: number;
  readonly #accusers: Set<string>;
  /** The first member known to have raised this suspicion. */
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

  /** When the suspicion was raised, moved later by any stalls of this process. */
  get startMs(): number {
    return this.#startMs;
  }

  get confirmations(): number {
    return this.#accusers.size - 1;
  }

  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** Records another member's confirmation. Returns false if that changes nothing. */
  confirm(accuser: string): boolean {
    if (this.#accusers.has(accuser) || this.confirmations >= confirmationsNeeded(this.#members, this.#options))
      return false;
    this.#accusers.add(accuser);
    this.#deadlineMs = this.#deadline();
    return true;
  }

  /** Caps the deadline because the suspect's port refuses connections, which needs no confirmation. */
  refused(deadlineMs: number): void {
    this.#refusedDeadlineMs = Math.min(this.#refusedDeadlineMs, deadlineMs);
    this.#deadlineMs = this.#deadline();
  }

  /** Extends the deadline after this process stalled and could not have heard a refutation. */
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
