import type { Page } from '../ast.ts';
import { isSameSeries, type Point } from './points.ts';

/** LIMIT and OFFSET, which hold for each series. */
export function limitPoints(points: Point[], { limit, offset }: Page): Point[] {
  if (limit === 0 && offset === 0) return points;
  let count = 0;
  let previous: Point | undefined;
  return points.filter((point) => {
    if (previous === undefined || !isSameSeries(previous, point)) count = 0;
    previous = point;
    count++;
    return count > offset && (limit === 0 || count - offset <= limit);
  });
}
