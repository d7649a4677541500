import { TokenBucket } from '../../../core/base/structures/index.ts';

export interface PacerOptions {
  /** The initial and minimum rate, in records per second. */
  ratePerSecondMin: number;
  ratePerSecondMax: number;
  /** A write that takes longer than this reduces the backfill rate. */
  latencyMsMax: number;
}

const DECREASE = 0.7;
const INCREASE = 0.1;

/**
 * Paces backfill so that live writes keep flowing: a token bucket whose rate follows the store's latency, with additive increase
 * and multiplicative decrease (Chiu and Jain 1989).
 */
export class Pacer extends TokenBucket {
  readonly #options: PacerOptions;

  constructor(options: PacerOptions) {
    super(options.ratePerSecondMin);
    this.#options = options;
  }

  /** Adjusts the rate after a backfill write. `isLiveLate`: live records were delayed during this write. */
  note(latencyMs: number, isLiveLate: boolean): void {
    const { ratePerSecondMin, ratePerSecondMax, latencyMsMax } = this.#options;
    const isStrained = latencyMs > latencyMsMax || isLiveLate;
    const next = isStrained ? this.ratePerSecond * DECREASE : this.ratePerSecond + INCREASE * ratePerSecondMax;
    this.ratePerSecond = Math.min(ratePerSecondMax, Math.max(ratePerSecondMin, next));
  }
}
