/** Requests to remember. More than can be in flight, because a late reply to a recent request is still a valid, if imprecise, sample. */
const REQUESTS_MAX = 8;

interface Question {
  nonce: bigint;
  sentMonotonicMs: number;
  isAnswered: boolean;
}

/**
 * The last few requests to one server. Each has a random transmit timestamp, which hides our clock
 * (draft-ietf-ntp-data-minimization, section 4) and which the reply must echo as its origin timestamp. Only one reply per request
 * is accepted.
 */
export class PendingRequests {
  #asked: Question[] = [];

  add(nonce: bigint, sentMonotonicMs: number): void {
    this.#asked = [...this.#asked, { nonce, sentMonotonicMs, isAnswered: false }].slice(-REQUESTS_MAX);
  }

  /** Whether the latest request got a reply. Also true if nothing was sent yet. */
  get isLastAnswered(): boolean {
    return this.#asked.at(-1)?.isAnswered ?? true;
  }

  /** Returns the send time of the request that matches this origin timestamp, and marks it answered. */
  take(origin: bigint): { sentMonotonicMs: number } | { refused: 'unsolicited' | 'replay' | 'bogusOrigin' } {
    const question = this.#asked.find(({ nonce }) => nonce === origin);
    if (question === undefined) {
      return { refused: this.#asked.every(({ isAnswered }) => isAnswered) ? 'unsolicited' : 'bogusOrigin' };
    }
    if (question.isAnswered) return { refused: 'replay' };
    question.isAnswered = true;
    return question;
  }
}
