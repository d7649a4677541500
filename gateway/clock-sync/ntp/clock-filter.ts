/** Number of samples that the clock filter keeps (RFC 5905, NSTAGE). */
const SAMPLES_MAX = 8;

/** One exchange with a server. */
export interface NtpSample {
  /** When the reply came. */
  atMonotonicMs: number;
  /** UTC minus monotonic. */
  offsetMs: number;
  /** Round trip minus the server's processing time; at least the precision of the two clocks. */
  delayMs: number;
  /** Error from clock precision and from drift during the exchange. */
  dispersionMs: number;
  /** The server's reported distance from UTC: half its root delay plus its root dispersion. */
  serverDistanceMs: number;
  stratum: number;
  refid: number;
}

/**
 * The clock filter (RFC 5905, section 10): picks the sample with the smallest current root distance among the last eight. A short
 * round trip limits asymmetry and queueing error; older samples are penalised for possible drift.
 */
export class ClockFilter {
  readonly #frequencyTolerancePpm: number;
  #samples: NtpSample[] = [];

  /** The tolerance is the maximum frequency error of the monotonic clock. RFC 5905 uses 15 (PHI). */
  constructor(frequencyTolerancePpm: number) {
    this.#frequencyTolerancePpm = frequencyTolerancePpm;
  }

  /** The maximum error of the sample's offset at nowMs, provided that the server reports its own error correctly. */
  rootDistanceMs(sample: NtpSample, nowMs: number): number {
    const ageMs = Math.max(0, nowMs - sample.atMonotonicMs);
    const driftMs = (ageMs * this.#frequencyTolerancePpm) / 1e6;
    return sample.delayMs / 2 + sample.dispersionMs + sample.serverDistanceMs + driftMs;
  }

  /** Adds a sample, and drops older samples that contradict it, as after a step of either clock. Returns the number dropped. */
  add(sample: NtpSample): number {
    const nowMs = sample.atMonotonicMs;
    const reachMs = this.rootDistanceMs(sample, nowMs);
    const kept = this.#samples.filter(
      (older) => Math.abs(older.offsetMs - sample.offsetMs) <= this.rootDistanceMs(older, nowMs) + reachMs,
    );
    const dropped = this.#samples.length - kept.length;
    this.#samples = [...kept, sample].slice(-SAMPLES_MAX);
    return dropped;
  }

  best(nowMs: number): { sample: NtpSample; rootDistanceMs: number } | undefined {
    let best: { sample: NtpSample; rootDistanceMs: number } | undefined;
    for (const sample of this.#samples) {
      const rootDistanceMs = this.rootDistanceMs(sample, nowMs);
      if (best === undefined || rootDistanceMs <= best.rootDistanceMs) best = { sample, rootDistanceMs };
    }
    return best;
  }

  clear(): void {
    this.#samples = [];
  }
}
