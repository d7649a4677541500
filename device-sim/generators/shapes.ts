import type { Random } from '../../core/base/random/index.ts';
import { HOUR_MS } from '../../core/base/time/index.ts';

const HOURS_PER_DAY = 24;

/** A daily cosine around the mean, peaking at peakHour. */
export function diurnal(shape: { mean: number; amplitude: number; peakHour: number }, hourOfDay: number): number {
  return shape.mean + shape.amplitude * Math.cos((2 * Math.PI * (hourOfDay - shape.peakHour)) / HOURS_PER_DAY);
}

export function hoursOf(elapsedMs: number): number {
  return elapsedMs / HOUR_MS;
}

export interface WalkShape {
  start: number;
  /** Standard deviation of the change per minute; it scales with the square root of time. */
  sdPerMinute: number;
  min: number;
  max: number;
}

/** A random walk with reflecting bounds. Each call advances by stepMs. */
export function randomWalk(random: Random, shape: WalkShape, stepMs: number): () => number {
  const stepSd = shape.sdPerMinute * Math.sqrt(stepMs / 60_000);
  let value = shape.start;
  return () => {
    const now = value;
    value = reflect(value + stepSd * random.gaussian(), shape.min, shape.max);
    return now;
  };
}

function reflect(value: number, min: number, max: number): number {
  const span = max - min;
  const folded = Math.abs(value - min) % (2 * span);
  return min + (folded > span ? 2 * span - folded : folded);
}

/** Charge from startPercent to 0 over lifetimeH. It falls faster near the end, since a converter draws more current at lower voltage. */
export function batteryPercent(shape: { startPercent: number; lifetimeH: number }, elapsedMs: number): number {
  const used = Math.min(1, hoursOf(elapsedMs) / shape.lifetimeH);
  return shape.startPercent * (1 - (0.8 * used + 0.2 * used ** 4));
}
