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
  /** The predicted next value. */
  level: number;
  /** Standard deviation of the errors. */
  scale: number;
  /** Values seen; counted only during the warm-up. */
  count: number;
}

const K = 2;
/** Makes the scale consistent with a normal distribution for k = 2. */
const RHO_MAX = 2.52;
const LEVEL_WEIGHT = 0.3;
const SCALE_WEIGHT = 0.02;
/** Standard deviation of a normal distribution over its mean absolute deviation. */
const SD_PER_MEAN_ABSOLUTE = 1.2533;
const WARM_UP_VALUES = 60;

export function isWarm({ count }: Forecast): boolean {
  return count >= WARM_UP_VALUES;
}

/** Updates the forecast with a value. `scaleMin` keeps a very stable series from alerting on a change in its last digit. */
export function learn(forecast: Forecast, value: number, scaleMin: number): void {
  const error = value - forecast.level;
  if (!isWarm(forecast)) {
    // Without a scale, outliers cannot be identified yet, so use the mean absolute error.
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
