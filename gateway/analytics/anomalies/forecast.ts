/**
 * Robust exponential smoothing, with a robust scale of its errors: Gelper, Fried and Croux, "Robust forecasting with exponential
 * and Holt-Winters smoothing", Journal of Forecasting 29 (2010), without trend.
 *
 *     error   r = y − level
 *     scale   σ² ← λσ·ρ(r/σ)·σ² + (1 − λσ)·σ²       ρ: Tukey's biweight; it is bounded, so an outlier counts for little
 *     level   ← level + λ·ψ(r/σ)·σ                  ψ: Huber's; an outlier pulls no further than k·σ
 *
 * Three numbers for each series, and no window to sort.
 */
export interface Forecast {
  /** What is expected next. */
  level: number;
  /** Standard deviation of the errors. */
  scale: number;
  /** Values so far, as long as it learns its scale. */
  count: number;
}

const K = 2;
/** Makes the scale that of a normal distribution, with k = 2. */
const RHO_MAX = 2.52;
const LEVEL_WEIGHT = 0.3;
const SCALE_WEIGHT = 0.02;
/** Standard deviation of a normal distribution over its mean absolute deviation. */
const SD_PER_MEAN_ABSOLUTE = 1.2533;
/** From how many values the first scale is learnt. */
const WARM_UP_VALUES = 60;

export function isWarm({ count }: Forecast): boolean {
  return count >= WARM_UP_VALUES;
}

/** Takes the next value in. scaleMin: the scale never falls below it, so that a quiet series does not make its last digit news. */
export function learn(forecast: Forecast, value: number, scaleMin: number): void {
  const error = value - forecast.level;
  if (!isWarm(forecast)) {
    // There is no scale yet to say what an outlier is: the mean of the absolute errors has to do.
    forecast.scale += (Math.abs(error) * SD_PER_MEAN_ABSOLUTE - forecast.scale) / forecast.count;
    forecast.level += LEVEL_WEIGHT * error;
    forecast.count++;
    return;
  }
  const scale = Math.max(forecast.scale, scaleMin);
  const ratio = error / scale;
  forecast.scale = scale * Math.sqrt(1 + SCALE_WEIGHT * (biweight(ratio) - 1));
  forecast.level += LEVEL_WEIGHT * scale * Math.min(K, Math.max(-K, ratio));
}

function biweight(ratio: number): number {
  if (Math.abs(ratio) > K) return RHO_MAX;
  const rest = 1 - (ratio / K) * (ratio / K);
  return RHO_MAX * (1 - rest * rest * rest);
}
