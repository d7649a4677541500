import type { MetricValue } from '../../../core/protocol/index.ts';

/*
 * Learns whether a metric arrives periodically, so that its absence means something. Firmware may send each metric in a message of
 * its own, at its own rate, or only on change; so a metric is overdue only by its own longest gap, and only on this evidence.
 */

/** For each arrival: with an unchanged value, with the same other metrics as the previous message, or after a similar gap. */
const EVIDENCE = { repeated: 10, bundled: 2, regular: 0.5, needed: 12, max: 100, afterIrregular: -30 };
const GAPS_OVERDUE = 2.5;
/** One outage raises the longest gap to at most this, or doubles it. */
const OUTAGE_MS = 3_600_000;

export class Cadence {
  value: MetricValue | undefined;
  /** The metric was `null` or out of range after that value. */
  isUnavailable = false;
  #atMs = Number.NaN;
  #gapMs = 0;
  #longestMs = 0;
  #absentMs = 0;
  #evidence = 0;

  get isOverdue(): boolean {
    return this.#evidence >= EVIDENCE.needed && this.#absentMs > GAPS_OVERDUE * this.#longestMs;
  }

  arrive(value: MetricValue, atMs: number, isBundled: boolean): void {
    const gapMs = Math.max(1, atMs - this.#atMs);
    if (gapMs > 0) {
      const isRegular = this.#gapMs === 0 || (gapMs < 1.5 * this.#gapMs && this.#gapMs < 1.5 * gapMs);
      const gain = (value === this.value ? EVIDENCE.repeated : 0) + (isBundled ? EVIDENCE.bundled : 0);
      if (gain > 0 || isRegular) this.#evidence = Math.min(EVIDENCE.max, this.#evidence + (gain || EVIDENCE.regular));
      else this.#evidence = this.isOverdue || this.isUnavailable ? 0 : EVIDENCE.afterIrregular;
      const limitMs = this.#longestMs === 0 ? gapMs : Math.max(2 * this.#longestMs, OUTAGE_MS);
      this.#longestMs = Math.max(this.#longestMs - gapMs / 10, Math.min(gapMs, limitMs));
      this.#gapMs = gapMs;
    }
    this.#atMs = atMs;
    this.#absentMs = 0;
    this.value = value;
    this.isUnavailable = false;
  }

  /** Notes a message without the metric, `afterMs` after the previous one. A silence of the whole device counts as one gap. */
  skip(afterMs: number): void {
    this.#absentMs += Math.min(afterMs, this.#longestMs);
  }
}
