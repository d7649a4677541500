/** One probe under way: a ping, and when it was not answered in time, pings through others and over the connection. */
export interface Probe {
  target: string;
  sequence: number;
  /** Of the target, when it was begun: who refuted since then has lived. */
  incarnation: number;
  /** By then it has failed. */
  endMs: number;
  /** Who was asked to help; undefined while only the target was asked. */
  helpers: ReadonlySet<string> | undefined;
  nacks: Set<string>;
  isAnswered: boolean;
}

/** Whether an answer of that sender, with that sequence, answers the probe. */
export function answers(probe: Probe | undefined, from: string, sequence: number): probe is Probe {
  if (probe === undefined || probe.isAnswered || probe.sequence !== sequence) return false;
  return from === probe.target || probe.helpers?.has(from) === true;
}

/**
 * By how much a failed probe speaks against the one who probed: helpers that could not reach the target either say so (nack); of whom
 * not even that is heard, it may be this gateway that hears nothing (Lifeguard, section IV-A).
 */
export function healthOfFailure({ helpers, nacks }: Probe): number {
  if (helpers === undefined || helpers.size === 0) return 1;
  return helpers.size - nacks.size;
}

interface Relay {
  origin: string;
  path: 'udp' | 'tcp';
  originSequence: number;
  target: string;
  untilMs: number;
}

/** Pings on behalf of others that wait for an answer. */
export class Relays {
  readonly #max: number;
  /** By our sequence, the oldest first; all wait equally long. */
  readonly #waiting = new Map<number, Relay>();

  constructor(max: number) {
    this.#max = max;
  }

  get dueMs(): number {
    const [first] = this.#waiting.values();
    return first?.untilMs ?? Number.POSITIVE_INFINITY;
  }

  /** False when too many wait already. */
  add(sequence: number, relay: Relay): boolean {
    if (this.#waiting.size >= this.#max) return false;
    this.#waiting.set(sequence, relay);
    return true;
  }

  /** The relay that an answer of the target ends; undefined when it answers none. */
  answered(sequence: number, from: string): Relay | undefined {
    const relay = this.#waiting.get(sequence);
    if (relay === undefined || relay.target !== from) return undefined;
    this.#waiting.delete(sequence);
    return relay;
  }

  /** Those that nobody answered in time. */
  expire(nowMs: number): Relay[] {
    const expired: Relay[] = [];
    for (const [sequence, relay] of this.#waiting) {
      if (relay.untilMs > nowMs) break;
      this.#waiting.delete(sequence);
      expired.push(relay);
    }
    return expired;
  }

  clear(): void {
    this.#waiting.clear();
  }
}
