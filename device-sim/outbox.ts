import type { Gap } from '../core/protocol/index.ts';
import type { MadeReading } from './reading-stream.ts';
import type { Counted } from './summary/index.ts';

export interface OutboxEntry extends MadeReading {
  readonly counted: Counted;
  firstSentMs: number | undefined;
  isAcknowledged: boolean;
}

/**
 * A device's unacknowledged readings in order: in flight first, then queued. After a lost connection all are resent unchanged.
 *
 * When full, it drops the oldest reading that was never sent, and reports a gap. A sent reading may have arrived, so it is never
 * reported as lost.
 */
export class Outbox {
  readonly #readingsMax: number;
  readonly #boot: string;
  #entries: OutboxEntry[] = [];
  /** The number of leading entries that are in flight. */
  #inFlight = 0;
  /** Ranges of dropped readings not yet reported in a gap message. Sent readings separate them, so at most window size + 1 exist. */
  #gaps: Gap[] = [];

  constructor(options: { readingsMax: number; boot: string }) {
    this.#readingsMax = options.readingsMax;
    this.#boot = options.boot;
  }

  /** Readings without a PUBACK. */
  get size(): number {
    let size = 0;
    for (const entry of this.#entries) if (!entry.isAcknowledged) size++;
    return size;
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  /** Returns the reading dropped to make room, if any. */
  push({ seq, payload, copies }: MadeReading, counted: Counted): OutboxEntry | undefined {
    const dropped = this.#entries.length >= this.#readingsMax ? this.#dropOldest() : undefined;
    this.#entries.push({ seq, payload, copies, counted, firstSentMs: undefined, isAcknowledged: false });
    return dropped;
  }

  /** Marks the next queued reading as in flight and returns it. */
  takeNext(nowMs: number): OutboxEntry | undefined {
    const entry = this.#entries[this.#inFlight];
    if (entry === undefined) return undefined;
    this.#inFlight++;
    entry.firstSentMs ??= nowMs;
    return entry;
  }

  acknowledge(entry: OutboxEntry): void {
    entry.isAcknowledged = true;
    // PUBACKs may arrive out of order; slots are freed only from the front.
    let done = 0;
    while (this.#entries[done]?.isAcknowledged) done++;
    if (done === 0) return;
    this.#entries.splice(0, done);
    this.#inFlight -= done;
  }

  rewind(): void {
    this.#entries = this.#entries.filter((entry) => !entry.isAcknowledged);
    this.#inFlight = 0;
  }

  /** Ranges of dropped readings not yet reported to the broker. Each stays until it is passed to `declared`. */
  gaps(): readonly Gap[] {
    return [...this.#gaps];
  }

  declared(gap: Gap): void {
    this.#gaps = this.#gaps.filter((pending) => pending !== gap);
  }

  #dropOldest(): OutboxEntry | undefined {
    const index = this.#entries.findIndex((entry) => entry.firstSentMs === undefined);
    if (index < 0) return undefined;
    const dropped = this.#entries[index] as OutboxEntry;
    const { seq } = dropped;
    this.#entries.splice(index, 1);
    const last = this.#gaps.at(-1);
    if (last !== undefined && last.toSeq + 1 === seq) this.#gaps[this.#gaps.length - 1] = { ...last, toSeq: seq };
    else this.#gaps.push({ boot: this.#boot, fromSeq: seq, toSeq: seq, cause: 'SIM_QUEUE_FULL' });
    return dropped;
  }
}
