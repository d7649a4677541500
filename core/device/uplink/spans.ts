/** The positions [from, to). */
export interface Span {
  from: number;
  to: number;
}

export const BACKFILL_ORDERS = ['oldest-first', 'newest-first'] as const;
export type BackfillOrder = (typeof BACKFILL_ORDERS)[number];

/** A set of positions, as sorted, disjoint spans. */
export class Spans {
  #spans: Span[];

  constructor(spans: readonly Span[]) {
    this.#spans = spans.filter(({ from, to }) => from < to);
  }

  get all(): readonly Readonly<Span>[] {
    return this.#spans;
  }

  /** The lowest position; infinite if empty. */
  get first(): number {
    return this.#spans[0]?.from ?? Number.POSITIVE_INFINITY;
  }

  /** The last span's start; infinite if empty. */
  get last(): number {
    return this.#spans.at(-1)?.from ?? Number.POSITIVE_INFINITY;
  }

  remove({ from, to }: Span): void {
    this.#spans = this.#spans.flatMap((span) => {
      if (to <= span.from || from >= span.to) return [span];
      return [
        { from: span.from, to: from },
        { from: to, to: span.to },
      ].filter((rest) => rest.from < rest.to);
    });
  }

  /** The next span of at most `countMax` positions below `end`, from the low or high end according to `order`. */
  next(order: BackfillOrder, end: number, countMax: number): Span | undefined {
    const span = order === 'oldest-first' ? this.#spans[0] : this.#spans.findLast(({ from }) => from < end);
    if (span === undefined || span.from >= end) return undefined;
    const to = Math.min(span.to, end);
    return order === 'oldest-first'
      ? { from: span.from, to: Math.min(to, span.from + countMax) }
      : { from: Math.max(span.from, to - countMax), to };
  }
}
