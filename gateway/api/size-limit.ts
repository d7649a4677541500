/** A size is measured again after writes of this share of the limit, since other gateways write too. */
const UNMEASURED_SHARE = 1 / 16;

/** Limits the sizes of things that are costly to measure. A write usually only adds to an estimate. */
export class SizeLimit {
  readonly bytesMax: number;
  /** How much may be written to each thing before its next measurement. */
  readonly #credits = new Map<string, number>();

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Counts a write. If it returns false, measure, and let `fits` decide. */
  fitsEstimate(id: string, addedBytes: number): boolean {
    const credit = (this.#credits.get(id) ?? -1) - addedBytes;
    if (credit >= 0) this.#credits.set(id, credit);
    return credit >= 0;
  }

  /** Whether a measured size, including the write, is within the limit. */
  fits(id: string, bytes: number): boolean {
    // Things that no longer exist must not pile up. Forgetting the others only costs a measurement each.
    if (this.#credits.size >= 10_000) this.#credits.clear();
    this.#credits.set(id, Math.min(this.bytesMax - bytes, this.bytesMax * UNMEASURED_SHARE));
    return bytes <= this.bytesMax;
  }
}
