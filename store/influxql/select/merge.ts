import type { Point } from './points.ts';

/** A series' buffered points; the next is at `at`. */
export interface Head {
  points: Point[];
  at: number;
  hasMore: boolean;
  /** The next point's time as a double, which decides most comparisons. */
  roughNs: number;
}

const BATCH_VALUES = 1_024;

/**
 * Merges series by time, in batches, calling `refill` when one runs out. It mirrors Go's container/heap, so that equal timestamps
 * are ordered as in influxd. https://cs.opensource.google/go/go/+/master:src/container/heap/heap.go
 */
export async function* mergeSorted<H extends Head>(
  heads: readonly H[],
  isDescending: boolean,
  refill: (dry: H) => Promise<void>,
): AsyncGenerator<Point[]> {
  const heap = heads.filter(({ points }) => points.length > 0);
  for (const head of heap) head.roughNs = Number(head.points[head.at]?.timeNs);
  const isBefore = (a: Head, b: Head): boolean => {
    if (a.roughNs !== b.roughNs) return a.roughNs < b.roughNs !== isDescending;
    const x = a.points[a.at] as Point;
    const y = b.points[b.at] as Point;
    if (x.timeNs !== y.timeNs) return x.timeNs < y.timeNs !== isDescending;
    return isTextBefore(x.beside, y.beside, isDescending);
  };
  for (let at = (heap.length >> 1) - 1; at >= 0; at--) sink(heap, at, heap.length, isBefore);
  let merged: Point[] = [];
  while (heap.length > 0) {
    const last = heap.length - 1;
    swap(heap, 0, last);
    sink(heap, 0, last, isBefore);
    const head = heap.pop() as H;
    const point = head.points[head.at++] as Point;
    const isDry = head.at === head.points.length && head.hasMore;
    if (merged.push(point) * (point.beside.length + 1) >= BATCH_VALUES || isDry) {
      yield merged;
      merged = [];
    }
    if (isDry) await refill(head);
    if (head.at === head.points.length) continue;
    head.roughNs = Number(head.points[head.at]?.timeNs);
    heap.push(head);
    rise(heap, heap.length - 1, isBefore);
  }
  yield merged;
}

type Order = (a: Head, b: Head) => boolean;

/** Breaks timestamp ties by comparing the points' other selected fields and tags, up to the first non-string value. */
function isTextBefore(a: Point['beside'], b: Point['beside'], isDescending: boolean): boolean {
  for (let at = 0; at < a.length; at++) {
    const x = a[at];
    const y = b[at];
    if (typeof x !== 'string' || typeof y !== 'string') return false;
    if (x !== y) return x < y !== isDescending;
  }
  return false;
}

function sink(heap: Head[], start: number, length: number, isBefore: Order): void {
  let at = start;
  for (;;) {
    let child = 2 * at + 1;
    if (child >= length) return;
    if (child + 1 < length && isBefore(heap[child + 1] as Head, heap[child] as Head)) child++;
    if (!isBefore(heap[child] as Head, heap[at] as Head)) return;
    swap(heap, at, child);
    at = child;
  }
}

function rise(heap: Head[], start: number, isBefore: Order): void {
  let at = start;
  while (at > 0) {
    const parent = (at - 1) >> 1;
    if (!isBefore(heap[at] as Head, heap[parent] as Head)) return;
    swap(heap, at, parent);
    at = parent;
  }
}

function swap(heap: Head[], a: number, b: number): void {
  const head = heap[a] as Head;
  heap[a] = heap[b] as Head;
  heap[b] = head;
}
