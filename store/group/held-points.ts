import {
  between,
  type Field,
  mergeRuns,
  offsetIn,
  type Run,
  type ScanRange,
  toEraTime,
  toTimeNs,
} from '../engine/index.ts';
import type { Piece, SeriesPoints } from './member.ts';

type Range = Omit<ScanRange, 'rowsMax'>;

/** The fetched points of one series, and the range that they cover. */
export class HeldPoints {
  readonly bytes: number;
  readonly #runs: readonly Run[];
  /** Column index by field id. */
  readonly #places: ReadonlyMap<number, number>;
  /** The range in which the points are complete. */
  readonly #fromNs: bigint;
  readonly #toNs: bigint;
  readonly #isCut: boolean;

  /** `found` has each queried store's points; on conflict the last store wins. */
  constructor(found: readonly SeriesPoints[], fields: readonly Field[], { fromNs, toNs, descending }: Range) {
    this.#places = new Map(fields.map(({ id }, place) => [id, place]));
    const pieces = found.flatMap((one) => one.pieces);
    const runs = pieces.map((piece) => this.#runOf(piece));
    this.#runs = found.length === 1 ? runs : united(runs);
    this.bytes = pieces.reduce((sum, { timesNs }) => sum + timesNs.byteLength * (1 + fields.length), 0);
    this.#isCut = found.some(({ isCut }) => isCut);
    for (const { pieces, isCut } of found) {
      const last = descending ? pieces[0] : pieces.at(-1);
      if (!isCut || last === undefined) continue;
      const end = toTimeNs(last.era, last.timesNs.at(descending ? 0 : -1) as number);
      if (descending && end > fromNs) fromNs = end;
      else if (!descending && end < toNs) toNs = end;
    }
    this.#fromNs = fromNs;
    this.#toNs = toNs;
  }

  serves(fields: readonly Field[], { fromNs, toNs, descending, rowsMax }: ScanRange): boolean {
    if (!fields.every(({ id }) => this.#places.has(id))) return false;
    if (fromNs >= this.#fromNs && toNs <= this.#toNs) return true;
    const begins = descending
      ? toNs <= this.#toNs && toNs >= this.#fromNs
      : fromNs >= this.#fromNs && fromNs <= this.#toNs;
    // Truncated points serve only a request for the same fields: with fewer, some rows would not count toward the row limit.
    if (!this.#isCut || !begins || fields.length !== this.#places.size) return false;
    return this.#rowsWithAny({ fromNs, toNs, descending }) >= rowsMax;
  }

  *runs({ fromNs, toNs, descending }: Range): Generator<Run> {
    const [first, last] = [toEraTime(fromNs), toEraTime(toNs)];
    for (const run of descending ? this.#runs.toReversed() : this.#runs) {
      const part = between(run, offsetIn(run.era, first), offsetIn(run.era, last));
      if (part.from < part.to) yield part;
    }
  }

  #rowsWithAny(range: Range): number {
    let rows = 0;
    for (const run of this.runs(range)) {
      const columns = [...this.#places.keys()].map((id) => run.column(id));
      for (let at = run.from; at < run.to; at++) {
        if (columns.length === 0 || columns.some((column) => !Number.isNaN(column?.values[at] ?? Number.NaN))) rows++;
      }
    }
    return rows;
  }

  #runOf({ era, timesNs, columns }: Piece): Run {
    return {
      era,
      timesNs,
      from: 0,
      to: timesNs.length,
      column: (id) => {
        const place = this.#places.get(id);
        return place === undefined ? undefined : columns[place];
      },
    };
  }
}

/** Merges several stores' points into one time-ordered run per era (time partition). */
function united(runs: readonly Run[]): Run[] {
  const eras = [...Map.groupBy(runs, ({ era }) => era)].sort(([a], [b]) => a - b);
  return eras.map(([, some]) => mergeRuns(some));
}
