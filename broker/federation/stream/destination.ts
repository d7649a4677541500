import type { LogCursor } from '../../../core/base/wal/index.ts';
import type { FederationPort } from '../port.ts';

export interface DestinationOptions {
  node: string;
  cursor: LogCursor;
  port: Pick<FederationPort, 'commandsUntil'>;
  nowMs: number;
  onAdvanced: (node: string) => void;
}

/** The delay before the acknowledged position is saved. It can be long, since the destination reports its position after a restart. */
const SAVE_MS = 60_000;

interface Flight {
  until: number;
  bytes: number;
}

/**
 * The state of the stream to one broker. Positions are exclusive ends.
 *
 *   acked <= next            finished: accepted by the destination, or not wanted by it
 *   confirmed <= sentUntil   acknowledged by the destination; the same plus the frames in flight
 *
 * Records between `confirmed` and `acked` were not wanted, so a frame that continues from `confirmed` skips them.
 */
export class Destination {
  readonly node: string;
  readonly #cursor: LogCursor;
  readonly #port: DestinationOptions['port'];
  readonly #onAdvanced: (node: string) => void;
  /** Nothing is sent until the destination has reported its position. */
  isLive = false;
  #acked: number;
  #confirmed = 0;
  next: number;
  sentUntil = 0;
  /** The highest position that this process has sent. */
  furthest = 0;
  #flights: Flight[] = [];
  inflightBytes = 0;
  /** Monotonic time of the last acknowledgement, or of the first send after an idle period. */
  progressMs = 0;
  askedMs = Number.NEGATIVE_INFINITY;
  /** `sentUntil` at the time of the unanswered position query. */
  #askedAt: number | undefined;
  rewoundMs = Number.NEGATIVE_INFINITY;
  /** How many times in a row the stream was resent from the acknowledged position without making progress. */
  failedRewinds = 0;
  /** The route as one string, to detect changes. Empty while unreachable. */
  path = '';

  /** The destination's incarnation, and the monotonic time when it became unreachable. */
  incarnation: string | undefined;
  offlineSinceMs: number;

  constructor({ node, cursor, port, nowMs, onAdvanced }: DestinationOptions) {
    this.offlineSinceMs = nowMs;
    this.node = node;
    this.#cursor = cursor;
    this.#port = port;
    this.#onAdvanced = onAdvanced;
    this.#acked = cursor.position;
    this.next = cursor.position;
  }

  get acked(): number {
    return this.#acked;
  }

  get isInFlight(): boolean {
    return this.#flights.length > 0;
  }

  /** Starts the stream at the destination's reported position, or at the journal's start if that is later. */
  begin(acceptedUntil: number, firstPosition: number): void {
    this.isLive = true;
    this.failedRewinds = 0;
    this.#askedAt = undefined;
    this.#confirmed = acceptedUntil;
    this.#advance(Math.max(acceptedUntil, firstPosition));
    this.rewind();
  }

  sent(until: number, bytes: number, nowMs: number): void {
    if (this.#flights.length === 0) this.progressMs = nowMs;
    this.#flights.push({ until, bytes });
    this.inflightBytes += bytes;
    this.sentUntil = until;
    this.furthest = Math.max(this.furthest, until);
    this.next = until;
  }

  pass(until: number): void {
    this.next = until;
    if (this.#flights.length === 0) this.#advance(until);
  }

  asked(nowMs: number): void {
    this.askedMs = nowMs;
    this.#askedAt = this.sentUntil;
  }

  /**
   * Whether the destination's reported position shows that data sent before the position query was lost. True if no query is
   * pending.
   */
  isMissing(acceptedUntil: number): boolean {
    const askedAt = this.#askedAt;
    this.#askedAt = undefined;
    return askedAt === undefined || acceptedUntil < askedAt;
  }

  /** Returns false for a stale acknowledgement. */
  onAck(acceptedUntil: number, nowMs: number): boolean {
    if (acceptedUntil <= this.#confirmed) return false;
    this.#confirmed = acceptedUntil;
    this.progressMs = nowMs;
    if (this.#askedAt !== undefined && acceptedUntil >= this.#askedAt) this.#askedAt = undefined;
    let taken = 0;
    for (const { until, bytes } of this.#flights) {
      if (until > acceptedUntil) break;
      this.inflightBytes -= bytes;
      taken += 1;
    }
    this.#flights.splice(0, taken);
    this.sentUntil = Math.max(this.sentUntil, acceptedUntil);
    this.next = Math.max(this.next, acceptedUntil);
    this.#advance(this.#flights.length === 0 ? this.next : acceptedUntil);
    return true;
  }

  lower(acceptedUntil: number): void {
    this.#confirmed = Math.min(this.#confirmed, acceptedUntil);
  }

  /** Treats the frames in flight as lost and returns to the acknowledged position. */
  rewind(): void {
    this.#flights = [];
    this.inflightBytes = 0;
    this.next = this.#acked;
    this.sentUntil = this.#confirmed;
  }

  /** Drops the records below `until` and returns their number. */
  dropBelow(until: number): number {
    const lost = Math.max(0, until - this.#acked);
    this.#advance(until);
    this.next = Math.max(this.next, this.#acked);
    // Save the cursor at once, or these records would be dropped and counted as lost a second time after a restart.
    if (lost > 0) this.flush().catch(() => {});
    return lost;
  }

  flush(): Promise<void> {
    return this.#cursor.flush();
  }

  #advance(until: number): void {
    if (until <= this.#acked) return;
    // Save the cursor promptly if it may have passed a device command that this peer had no subscriber for. After a crash, the stream
    // resumes from the saved cursor, and would send that old command if the device has since moved to the peer.
    const skipsCommand = (this.#port.commandsUntil ?? 0) > Math.max(this.#acked, this.sentUntil);
    this.#acked = until;
    this.#cursor.advance(until, skipsCommand ? undefined : SAVE_MS);
    this.#onAdvanced(this.node);
  }
}
