/** Weight of a new sample in the smoothed round-trip time (alpha in RFC 6298, section 2.3). */
const GAIN = 1 / 8;

/** A connection's round-trip time, measured by pings. */
export class RoundTrip {
  readonly #sentAtMs = new Map<number, number>();
  #lastId = 0;
  smoothedMs: number | undefined;
  minMs: number | undefined;

  /** Records a ping and returns its id. Few accumulate, since an unresponsive connection is closed. */
  ping(nowMs: number): number {
    this.#lastId += 1;
    this.#sentAtMs.set(this.#lastId, nowMs);
    return this.#lastId;
  }

  /** Updates the round-trip time from a ping's reply. Returns false for an unknown ping id. */
  pong(id: number, nowMs: number): boolean {
    const sentAtMs = this.#sentAtMs.get(id);
    if (sentAtMs === undefined) return false;
    this.#sentAtMs.delete(id);
    const sampleMs = nowMs - sentAtMs;
    this.smoothedMs = this.smoothedMs === undefined ? sampleMs : this.smoothedMs + GAIN * (sampleMs - this.smoothedMs);
    this.minMs = Math.min(this.minMs ?? sampleMs, sampleMs);
    return true;
  }
}
