/**
 * A set of times is a sorted list of disjoint half-open spans. Beyond its size limit the smallest gap is closed, so a set may
 * over-approximate but never loses a time.
 */
export type Span = [fromMs: number, toMs: number];

const SPANS_MAX = 128;

export function union(some: readonly Span[], others: readonly Span[], spansMax = SPANS_MAX): Span[] {
  const joined: Span[] = [];
  for (const [fromMs, toMs] of [...some, ...others].sort((a, b) => a[0] - b[0])) {
    const last = joined.at(-1);
    if (last !== undefined && fromMs <= last[1]) last[1] = Math.max(last[1], toMs);
    else if (fromMs < toMs) joined.push([fromMs, toMs]);
  }
  while (joined.length > spansMax) closeSmallestGap(joined);
  return joined;
}

export function minus(spans: readonly Span[], others: readonly Span[]): Span[] {
  const holes = union(others, [], Number.POSITIVE_INFINITY);
  const left: Span[] = [];
  let first = 0;
  for (let [fromMs, toMs] of spans) {
    while (first < holes.length && holes[first]![1] <= fromMs) first++;
    for (let at = first; at < holes.length && holes[at]![0] < toMs; at++) {
      if (fromMs < holes[at]![0]) left.push([fromMs, holes[at]![0]]);
      fromMs = holes[at]![1];
    }
    if (fromMs < toMs) left.push([fromMs, toMs]);
  }
  return left;
}

export function without(spans: readonly Span[], [fromMs, toMs]: Span): Span[] {
  return spans.flatMap(([from, to]): Span[] => {
    const rest: Span[] = [
      [from, Math.min(to, fromMs)],
      [Math.max(from, toMs), to],
    ];
    return rest.filter(([start, end]) => start < end);
  });
}

/** Widens the spans to bucket boundaries. */
export function inBuckets(spans: readonly Span[], bucketMs: number): Span[] {
  const whole = spans.map(([from, to]): Span => [bucketStart(from, bucketMs), -bucketStart(-to, bucketMs)]);
  return union(whole, []);
}

export function bucketStart(atMs: number, bucketMs: number): number {
  return Math.floor(atMs / bucketMs) * bucketMs;
}

function closeSmallestGap(spans: Span[]): void {
  let at = 1;
  const gapBefore = (index: number): number => spans[index]![0] - spans[index - 1]![1];
  for (let index = 2; index < spans.length; index++) if (gapBefore(index) < gapBefore(at)) at = index;
  spans[at - 1]![1] = spans[at]![1];
  spans.splice(at, 1);
}

/** The newest span of the set within the given range, cut to its last lengthMs. */
export function newest(spans: readonly Span[], [fromMs, toMs]: Span, lengthMs: number): Span | undefined {
  for (const [from, to] of [...spans].reverse()) {
    const endMs = Math.min(to, toMs);
    const startMs = Math.max(from, fromMs, endMs - lengthMs);
    if (startMs < endMs) return [startMs, endMs];
  }
  return undefined;
}
