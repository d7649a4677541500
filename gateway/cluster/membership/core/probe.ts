/** A probe in progress: a ping and, if that times out, indirect pings and a TCP ping. */
export interface Probe {
  target: string;
  sequence: number;
  /** The target's incarnation when the probe began. A higher one later shows that it was alive. */
  incarnation: number;
  /** Deadline after which the probe has failed. */
  endMs: number;
  /** Members asked to ping indirectly; undefined during the direct ping. */
  helpers: ReadonlySet<string> | undefined;
  nacks: Set<string>;
  isAnswered: boolean;
}

/** Whether a response with this sender and sequence belongs to the probe. */
export function answers(probe: Probe | undefined, from: string, sequence: number): probe is Probe {
  if (probe === undefined || probe.isAnswered || probe.sequence !== sequence) return false;
  return from === probe.target || probe.helpers?.has(from) === true;
}

/**
 * How much a failed probe worsens this gateway's own health score. Members asked to ping indirectly send a nack if the target is
 * silent, so each missing nack suggests that the fault is here (Lifeguard, section IV-A).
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

export class Relays {
  readonly #max: number;
  /** Pending indirect pings by our sequence number, oldest first. All have the same timeout. */
  readonly #waiting = new Map<number, Relay>();

  constructor(max: number) {
    this.#max = max;
  }

  get dueMs(): number {
    const [first] = this.#waiting.values();
    return first?.untilMs ?? Number.POSITIVE_INFINITY;
  }

  /** Records an indirect ping made for another member. Returns false if too many are pending. */
  add(sequence: number, relay: Relay): boolean {
    if (this.#waiting.size >= this.#max) return false;
    this.#waiting.set(sequence, relay);
    return true;
  }

  /** Removes and returns the indirect ping that this ack from its target completes, if any. */
  answered(sequence: number, from: string): Relay | undefined {
    const relay = this.#waiting.get(sequence);
    if (relay === undefined || relay.target !== from) return undefined;
    this.#waiting.delete(sequence);
    return relay;
  }

  /** Removes and returns the indirect pings that timed out. */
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
