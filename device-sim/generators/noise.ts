import type { Random } from '../../core/base/random/index.ts';

export interface NoiseShape {
  /** Standard deviation. */
  sd: number;
  /** Correlation time τ in seconds: after τ, 37 % of a deviation is left. */
  timeS: number;
}

/**
 * First-order autoregressive noise, AR(1), the discrete Ornstein-Uhlenbeck process (Uhlenbeck & Ornstein 1930):
 *
 *     x' = φ·x + sd·√(1 − φ²)·N(0, 1),   φ = exp(−Δt / τ)
 *
 * It starts in its stationary distribution, so it needs no warm-up. Each call advances by stepMs.
 */
export function autoregressive(random: Random, shape: NoiseShape, stepMs: number): () => number {
  const phi = Math.exp(-stepMs / (shape.timeS * 1_000));
  const innovationSd = shape.sd * Math.sqrt(1 - phi * phi);
  let value = shape.sd * random.gaussian();
  return () => {
    const now = value;
    value = phi * value + innovationSd * random.gaussian();
    return now;
  };
}

/**
 * AR(1) noise as a function of non-decreasing time, interpolated linearly. Devices in a room each run a copy with the same seed,
 * so they match without shared state.
 */
export function autoregressiveAt(random: Random, shape: NoiseShape, stepMs: number): (elapsedMs: number) => number {
  const next = autoregressive(random, shape, stepMs);
  let step = 0;
  let left = next();
  let right = next();
  return (elapsedMs) => {
    const position = elapsedMs / stepMs;
    while (step + 1 <= position) {
      step++;
      left = right;
      right = next();
    }
    return left + (right - left) * (position - step);
  };
}
