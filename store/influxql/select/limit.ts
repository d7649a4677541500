import type { Page } from '../ast.ts';
import { isSameSeries, type Point } from './points.ts';

/** Applies LIMIT and OFFSET per series. */
export function limitPoints(points: Point[], page: Page): Point[] {
  return page.limit === 0 && page.offset === 0 ? points : points.filter(pageFilter(page));
}

/** The streaming form of limitPoints. */
export function pageFilter({ limit, offset }: Page): (point: Point) => boolean {
  let count = 0;
  let previous: Point | undefined;
  return (point) => {
    if (previous === undefined || !isSameSeries(previous, point)) count = 0;
    previous = point;
    count++;
    return count > offset && (limit === 0 || count - offset <= limit);
  };
}
