const WINDOW = 64;

/** IPsec's anti-replay window over one sender's last 64 sequence numbers (RFC 4303, section 3.4.3). */
export class ReplayWindow {
  #highest = -1;
  /** Bit n is set if highest - n was received. */
  #seen = 0n;

  /** Returns false for a duplicate, or a number older than the window. */
  take(sequence: number): boolean {
    const ahead = sequence - this.#highest;
    if (ahead > 0) {
      this.#seen = ahead < WINDOW ? BigInt.asUintN(WINDOW, (this.#seen << BigInt(ahead)) | 1n) : 1n;
      this.#highest = sequence;
      return true;
    }
    if (-ahead >= WINDOW) return false;
    const bit = 1n << BigInt(-ahead);
    if ((this.#seen & bit) !== 0n) return false;
    this.#seen |= bit;
    return true;
  }
}
