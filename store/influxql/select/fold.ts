import { compareBytes } from '../../../core/inputs/line-protocol/index.ts';
import type { FieldValue } from '../../engine/index.ts';
import type { Accumulator, Origin, Outcome } from '../functions/index.ts';
import type { Reader } from '../reader.ts';
import { BYTES, valueBytes } from '../sizes.ts';
import type { Options } from './options.ts';
import type { Point } from './points.ts';
import { subsetOf, type Tags } from './tags.ts';
import { type Window, windowCursor } from './windows.ts';

/** An aggregation group: its measurement and tags, and the result series that it belongs to. */
export interface Place {
  name: string;
  tags: Tags;
  /** Unique per group. */
  id: string;
  /** NUL-separated, so it sorts by name and then by dimensions. */
  seriesId: string;
}

/** Identifies an aggregation group. Create it once and share it between functions, since its ids are long lookup keys. */
export function placeOf(name: string, dimensions: Tags, tags: Tags): Place {
  return { name, tags, id: `${name}\0${tags.id}`, seriesId: `${name}\0${dimensions.id}` };
}

interface Cell {
  place: Place;
  startNs: bigint;
  result: Accumulator | Outcome;
}

interface Cells {
  all: Cell[];
  /** Positions in `all` by window start. Built only once points arrive out of order, since BigInt keys are slow. */
  index: Map<bigint, number> | undefined;
}

export type Sink = (value: FieldValue, timeNs: bigint, row: unknown) => void;

/** Aggregates points into one accumulator per measurement, group and window. */
export class Fold {
  readonly #create: () => Accumulator;
  readonly #options: Options;
  readonly #reader: Reader;
  /** Keyed by Place.id. */
  readonly #cells = new Map<string, Cells>();
  /** The number of non-empty windows plus buffered points. */
  held = 0;
  #samples = 0;
  #sampleBytes = 0;

  constructor(create: () => Accumulator, options: Options, reader: Reader) {
    this.#reader = reader;
    this.#create = create;
    this.#options = options;
  }

  /** Returns a sink for one series. It caches the window, which consecutive points usually share. */
  sink(place: Place, origin: Origin): Sink {
    const rowBytes = this.#options.beside.length === 0 ? 0 : BYTES.point + BYTES.value * this.#options.beside.length;
    const windowAt = windowCursor(this.#options);
    let window: Window | undefined;
    let cells: Cells | undefined;
    let at = -1;
    let accumulator: Accumulator;
    return (value, timeNs, row) => {
      const next = windowAt(timeNs);
      if (next !== window) {
        window = next;
        cells ??= this.#cellsAt(place);
        at = positionOf(cells, window.startNs, at + 1);
        if (at === cells.all.length) {
          this.#reader.hold(BYTES.window + BYTES.point + rowBytes + valueBytes(value));
          cells.index?.set(window.startNs, at);
          cells.all.push({ place, startNs: window.startNs, result: this.#create() });
          this.held++;
        }
        accumulator = (cells.all[at] as Cell).result as Accumulator;
      }
      const before = accumulator.held ?? 0;
      accumulator.add(value, timeNs, row, origin);
      const samples = (accumulator.held ?? 0) - before;
      if (samples === 0) return;
      this.held += samples;
      // When the accumulator discards buffered values, their sizes are unknown, so the average size is released.
      const bytes =
        samples > 0
          ? BYTES.sample + rowBytes + valueBytes(value)
          : Math.round((samples * this.#sampleBytes) / this.#samples);
      this.#reader.hold(bytes);
      this.#samples += samples;
      this.#sampleBytes += bytes;
    };
  }

  /** Adds a precomputed window result. Do not mix it with other input for that window, or with points for that group. */
  put(place: Place, startNs: bigint, outcome: Outcome): void {
    this.#reader.hold(BYTES.point);
    this.#cellsAt(place).all.push({ place, startNs, result: outcome });
  }

  /** Returns points sorted by measurement, result series, window and group. */
  finish(): Point[] {
    const sign = this.#options.isDescending ? -1 : 1;
    // Sorts by series first, to avoid one sort of up to a million windows.
    const series = Map.groupBy(this.#cells.values(), ({ all: [first] }) => first?.place.seriesId ?? '');
    const inOrder = [...series].sort(([a], [b]) => sign * compareBytes(a, b));
    const points: Point[] = [];
    for (const [, groups] of inOrder) {
      const cells = groups.length === 1 ? (groups[0] as Cells).all : groups.flatMap(({ all }) => all);
      cells.sort(
        (a, b) =>
          sign * (a.startNs < b.startNs ? -1 : a.startNs > b.startNs ? 1 : 0) ||
          compareBytes(a.place.tags.id, b.place.tags.id),
      );
      for (const cell of cells) {
        if (!('finish' in cell.result)) points.push(pointOf(cell, cell.result));
        else for (const outcome of cell.result.finish()) points.push(pointOf(cell, outcome));
      }
    }
    return points;
  }

  #cellsAt({ id }: Place): Cells {
    let cells = this.#cells.get(id);
    if (cells === undefined) {
      this.#reader.hold(BYTES.window);
      cells = { all: [], index: undefined };
      this.#cells.set(id, cells);
    }
    return cells;
  }
}

/** The position of a window's cell, or the end of the list if it has none. */
function positionOf(cells: Cells, startNs: bigint, guess: number): number {
  const { all } = cells;
  if (guess < all.length && (all[guess] as Cell).startNs === startNs) return guess;
  if (all.length === 0 || (cells.index === undefined && startNs > (all.at(-1) as Cell).startNs)) return all.length;
  cells.index ??= new Map(all.map((cell, at) => [cell.startNs, at]));
  return cells.index.get(startNs) ?? all.length;
}

function pointOf({ place: { name, tags }, startNs }: Cell, { value, timeNs, beside }: Outcome): Point {
  return { name, tags, timeNs: timeNs ?? startNs, value, beside: beside ?? NOTHING };
}

const NOTHING: readonly never[] = [];

export function foldPoints(
  points: readonly Point[],
  create: () => Accumulator,
  options: Options,
  reader: Reader,
): Point[] {
  const fold = new Fold(create, options, reader);
  feed(fold, points, options);
  return fold.finish();
}

/**
 * Adds the points' values to `fold`. With `column`, adds each point's `beside[column]` instead. Such extra columns come after the auxiliary
 * values that `options.beside` asks for, and are omitted from the results.
 */
export function feed(fold: Fold, points: readonly Point[], options: Options, column?: number): void {
  const width = column === undefined ? undefined : options.beside.length;
  const origin: Origin = { besideOf: (point) => (point as Point | undefined)?.beside.slice(0, width) ?? NOTHING };
  let previous: Point | undefined;
  let sink: Sink | undefined;
  for (const point of points) {
    const value = column === undefined ? point.value : (point.beside[column] ?? null);
    if (value === null) continue;
    if (sink === undefined || previous?.name !== point.name || previous.tags !== point.tags) {
      const tagOf = (key: string): string | undefined => point.tags.values[key];
      const dimensions = subsetOf(tagOf, options.dimensions);
      const tags = subsetOf(tagOf, options.groupBy.length > 0 ? options.groupBy : options.dimensions);
      sink = fold.sink(placeOf(point.name, dimensions, tags), origin);
    }
    previous = point;
    sink(value, point.timeNs, width === 0 ? undefined : point);
  }
}
