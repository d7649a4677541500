import type { Options } from './options.ts';
import type { Point } from './points.ts';
import { windowOf } from './windows.ts';

/**
 * Integrates one series by the trapezoidal rule, in value times unit, giving a point per window. Segments are split at window
 * boundaries.
 */
export function integrate(points: readonly Point[], unitNs: bigint, options: Options): Point[] {
  const areas: Point[] = [];
  const edges = (timeNs: bigint): { start: bigint; end: bigint } => {
    const { startNs, endNs } = windowOf(options, timeNs);
    return options.isDescending && options.interval !== undefined
      ? { start: endNs, end: startNs }
      : { start: startNs, end: endNs };
  };
  let previous: { timeNs: bigint; value: number } | undefined;
  let window = { start: 0n, end: 0n };
  let sum = 0;
  const add = (timeNs: bigint, value: number): void => {
    const from = previous as { timeNs: bigint; value: number };
    sum += 0.5 * (value + from.value) * (Number(timeNs - from.timeNs) / Number(unitNs));
    previous = { timeNs, value };
  };
  const emit = (point: Point): void => {
    areas.push({ ...point, timeNs: options.interval === undefined ? 0n : window.start, value: sum, beside: [] });
  };
  for (const point of points) {
    if (point.value === null) continue;
    const { timeNs } = point;
    const value = Number(point.value);
    if (previous === undefined || previous.timeNs === timeNs) {
      if (previous === undefined && options.interval !== undefined) window = edges(timeNs);
      previous = { timeNs, value };
      continue;
    }
    const isBeyond = options.isDescending ? timeNs <= window.end : timeNs >= window.end;
    if (options.interval !== undefined && isBeyond) {
      if (previous.timeNs !== window.end) {
        const slope = (value - previous.value) / Number(timeNs - previous.timeNs);
        add(window.end, slope * Number(window.end - previous.timeNs) + previous.value);
      }
      emit(point);
      window = edges(timeNs);
      sum = 0;
    }
    add(timeNs, value);
  }
  // A last point at the very start of its window has no area there.
  if (previous !== undefined && previous.timeNs !== window.start) emit(points.at(-1) as Point);
  return areas;
}
