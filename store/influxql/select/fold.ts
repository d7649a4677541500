import { compareBytes } from '../../../core/line-protocol/index.ts';
import type { FieldValue } from '../../engine/index.ts';
import type { Accumulator, Origin, Outcome } from '../functions/index.ts';
import type { Reader } from '../reader.ts';
import { BYTES, valueBytes } from '../sizes.ts';
import type { Options } from './options.ts';
import type { Point } from './points.ts';
import { subsetOf, type Tags } from './tags.ts';
import { windowOf } from './windows.ts';

/** Where points of a query go together: to one measurement and group, and there to one series of the answer. */
export interface Place {
  name: string;
  tags: Tags;
  /** No other place has it. */
  id: string;
  /** Zero sorts before all that names are made of, so this is the order of the names, and then of the dimensions. */
  seriesId: string;
}

/** To be made once for all functions: their texts are long, and each function looks them up. */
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
  /** Of those that points are added to, by the start of the window. */
  open: Map<bigint, Accumulator> | undefined;
}

export type Sink = (value: FieldValue, timeNs: bigint, row: unknown) => void;

/** Folds points into one accumulator per measurement, group and window. */
export class Fold {
  readonly #create: () => Accumulator;
  readonly #options: Options;
  readonly #reader: Reader;
  /** By place. */
  readonly #cells = new Map<string, Cells>();
  /** Windows that have points, and the points that their accumulators keep. */
  held = 0;
  #samples = 0;
  #sampleBytes = 0;

  constructor(create: () => Accumulator, options: Options, reader: Reader) {
    this.#reader = reader;
    this.#create = create;
    this.#options = options;
  }

  /** Takes the points of one series. Neighbours mostly fall into one window, which is looked up once. */
  sink(place: Place, origin: Origin): Sink {
    const rowBytes = this.#options.beside.length === 0 ? 0 : BYTES.point + BYTES.value * this.#options.beside.length;
    let window = { startNs: 1n, endNs: 0n };
    let accumulator: Accumulator | undefined;
    return (value, timeNs, row) => {
      if (accumulator === undefined || timeNs < window.startNs || timeNs >= window.endNs) {
        window = windowOf(this.#options, timeNs);
        const { startNs } = window;
        const cells = this.#cellsAt(place);
        cells.open ??= new Map();
        accumulator = cells.open.get(startNs);
        if (accumulator === undefined) {
          this.#reader.hold(BYTES.window + BYTES.point + rowBytes + valueBytes(value));
          accumulator = this.#create();
          cells.open.set(startNs, accumulator);
          cells.all.push({ place, startNs, result: accumulator });
          this.held++;
        }
      }
      const before = accumulator.held ?? 0;
      accumulator.add(value, timeNs, row, origin);
      const samples = (accumulator.held ?? 0) - before;
      if (samples === 0) return;
      this.held += samples;
      // Which samples were dropped is unknown, so their strings count as average ones.
      const bytes =
        samples > 0
          ? BYTES.sample + rowBytes + valueBytes(value)
          : Math.round((samples * this.#sampleBytes) / this.#samples);
      this.#reader.hold(bytes);
      this.#samples += samples;
      this.#sampleBytes += bytes;
    };
  }

  /** Takes what a window comes to, computed elsewhere; nothing else may go into that window, nor points to that place. */
  put(place: Place, startNs: bigint, outcome: Outcome): void {
    this.#reader.hold(BYTES.point);
    this.#cellsAt(place).all.push({ place, startNs, result: outcome });
  }

  /** The points in order of measurement, series of the answer, window and group. */
  finish(): Point[] {
    const sign = this.#options.isDescending ? -1 : 1;
    // Series are put in order and not their windows, of which there may be a million.
    const series = Map.groupBy(this.#cells.values(), ({ all: [first] }) => first?.place.seriesId ?? '');
    const inOrder = [...series].sort(([a], [b]) => sign * compareBytes(a, b));
    const points: Point[] = [];
    for (const [, groups] of inOrder) {
      const cells = groups.flatMap(({ all }) => all);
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
      cells = { all: [], open: undefined };
      this.#cells.set(id, cells);
    }
    return cells;
  }
}

function pointOf({ place: { name, tags }, startNs }: Cell, { value, timeNs, beside }: Outcome): Point {
  return { name, tags, timeNs: timeNs ?? startNs, value, beside: beside ?? NOTHING };
}

const NOTHING: readonly never[] = [];
const POINT_ORIGIN: Origin = { besideOf: (point) => (point as Point).beside };

/** Folds points that a query has already. */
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

export function feed(fold: Fold, points: readonly Point[], options: Options): void {
  let previous: Point | undefined;
  let sink: Sink | undefined;
  for (const point of points) {
    if (point.value === null) continue;
    if (sink === undefined || previous?.name !== point.name || previous.tags !== point.tags) {
      const tagOf = (key: string): string | undefined => point.tags.values[key];
      const dimensions = subsetOf(tagOf, options.dimensions);
      const tags = subsetOf(tagOf, options.groupBy.length > 0 ? options.groupBy : options.dimensions);
      sink = fold.sink(placeOf(point.name, dimensions, tags), POINT_ORIGIN);
    }
    previous = point;
    sink(point.value, point.timeNs, point);
  }
}
