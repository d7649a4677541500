import type { Measurement, ScanRow, Series } from '../../engine/index.ts';
import type { RefExpr } from '../ast.ts';
import { PAGE_ROWS } from '../reader.ts';
import type { ResultValue } from '../result.ts';
import { BYTES } from '../sizes.ts';
import { FieldReader } from './field-reader.ts';
import { type BoundSeries, groupsOf, prefetched } from './measurement.ts';
import { type Head, mergeSorted } from './merge.ts';
import { type Options, type Run, rangeWithin } from './options.ts';
import { type Point, pointBytes } from './points.ts';

const PAGES_BYTES = 6 * 1024 * 1024;
/** Extra memory to grow the pages of series that run out first. */
const SPARE_BYTES = 2 * 1024 * 1024;
const PAGE_ROWS_MIN = 2;
/** Remote rows fetched per row wanted, when a field condition filters them. */
const FILTERED_FACTOR = 8;

interface Scan {
  measurement: Measurement;
  fields: FieldReader;
  /** Reads a row's value for the point; undefined skips the row. */
  pointValueOf(row: ScanRow): Point['value'] | undefined;
  /** The most points to read from each series. */
  pointsMax: number;
  options: Options;
  run: Run;
}

/**
 * Yields a field's points (without `ref`, every row with an auxiliary value) in batches, in result order. Memory grows with the
 * number of series, not points. A LIMIT caps what each series reads.
 */
export async function* scanPoints(
  measurement: Measurement,
  ref: RefExpr | undefined,
  options: Options,
  run: Run,
): AsyncGenerator<Point[]> {
  const fields = new FieldReader(measurement);
  const read = ref === undefined ? undefined : fields.reader(ref);
  if (ref !== undefined && read === undefined) return;
  const columns = options.beside.flatMap((one) => fields.columnOf(one) ?? []);
  if (read === undefined && columns.length === 0) return;
  const { limit, offset } = options.rows;
  // One extra point, since a series' next point affects the order of timestamp ties.
  const pointsMax = limit === 0 ? Number.POSITIVE_INFINITY : limit + offset + 1;
  const pointValueOf = (row: ScanRow): Point['value'] | undefined => {
    if (read !== undefined) return read(row) ?? undefined;
    return columns.some((column) => (row[column] as ResultValue) !== null) ? null : undefined;
  };
  const scan: Scan = { measurement, fields, pointValueOf, pointsMax, options, run };
  const groups = await groupsOf(measurement, options, fields, run);
  const range = { ...rangeWithin(options, run), descending: options.isDescending, rowsMax: 2 * pointsMax + 2 };
  const isFiner = options.dimensions.length !== options.groupBy.length;
  for await (const { series } of prefetched(measurement, groups, (group) => group.series, fields.fields, range)) {
    const pages = new Pages(series, scan);
    await pages.refill();
    let left = isFiner ? Number.POSITIVE_INFINITY : pointsMax;
    for await (const points of mergeSorted(pages.cursors, options.isDescending, (dry) => pages.refill(dry))) {
      yield points.length > left ? points.slice(0, left) : points;
      left -= points.length;
      if (left <= 0) break;
    }
    pages.release();
  }
}

interface Cursor extends Head {
  member: BoundSeries;
  nextNs: bigint;
  pointsLeft: number;
  pageRows: number;
  bytes: number;
}

/** Buffers a page of points for each series of a group. */
class Pages {
  readonly cursors: Cursor[];
  readonly #scan: Scan;
  readonly #pointBytes: number;
  #spareRows: number;

  constructor(members: readonly BoundSeries[], scan: Scan) {
    const { options, run, pointsMax } = scan;
    const { fromNs, toNs } = rangeWithin(options, run);
    this.#scan = scan;
    this.#pointBytes = BYTES.point + BYTES.value * (options.beside.length + 1);
    this.#spareRows = SPARE_BYTES / this.#pointBytes;
    const share = Math.floor(PAGES_BYTES / this.#pointBytes / members.length);
    this.cursors = members.map((member) => ({
      member,
      points: [],
      at: 0,
      hasMore: true,
      roughNs: 0,
      nextNs: options.isDescending ? toNs : fromNs,
      pointsLeft: pointsMax,
      pageRows: Math.min(PAGE_ROWS, pointsMax, Math.max(PAGE_ROWS_MIN, share)),
      bytes: 0,
    }));
  }

  /** Refills every half-empty page, not only the exhausted one: adjacent series share chunks, and remote ones share a request. */
  async refill(dry?: Cursor): Promise<void> {
    const { measurement, fields, options, run } = this.#scan;
    const wanting = this.cursors.filter((one) => one.hasMore && one.points.length - one.at <= one.pageRows / 2);
    if (dry !== undefined && dry.pageRows <= Math.min(this.#spareRows, PAGE_ROWS / 2)) {
      this.#spareRows -= dry.pageRows;
      dry.pageRows *= 2;
    }
    if (measurement.fetch !== undefined && wanting.length > 1) {
      const range = this.#rangeFrom(dry?.points.at(-1)?.timeNs);
      const factor = wanting.every(({ member }) => member.condition === true) ? 2 : FILTERED_FACTOR;
      for (const [pageRows, some] of Map.groupBy(wanting, (one) => one.pageRows)) {
        const series = some.map(({ member }): Series => member.series);
        const rowsMax = factor * pageRows + 2;
        await measurement.fetch(series, fields.fields, { ...range, descending: options.isDescending, rowsMax });
      }
    }
    for (const cursor of wanting) {
      const before = cursor.bytes;
      await this.#fill(cursor);
      measurement.release?.(cursor.member.series);
      run.reader.hold(cursor.bytes - before);
    }
  }

  release(): void {
    for (const { bytes } of this.cursors) this.#scan.run.reader.hold(-bytes);
  }

  async #fill(cursor: Cursor): Promise<void> {
    const { measurement, fields, options, run, pointValueOf } = this.#scan;
    const { series, condition, tags } = cursor.member;
    const points = cursor.points.slice(cursor.at);
    cursor.points = points;
    cursor.at = 0;
    cursor.bytes = points.reduce((sum, point) => sum + pointBytes(point), 0);
    // Also limits a page by bytes, so that long strings make it shorter.
    const bytesMax = 2 * cursor.pageRows * this.#pointBytes;
    if (cursor.bytes >= bytesMax) return;
    const besideOf = fields.besideReader(options.beside, series);
    const nextNs = await run.reader.scan(measurement, series, {
      fields: fields.fields,
      ...this.#rangeFrom(cursor.nextNs),
      isDescending: options.isDescending,
      // One extra row shows whether the series ends here.
      rowsExpected: cursor.pageRows - points.length + 1,
      onRow(row) {
        const value = pointValueOf(row);
        if (value === undefined || (condition !== true && !condition(row))) return true;
        const point = { name: measurement.name, tags, timeNs: row[0], value, beside: besideOf(row) };
        cursor.bytes += pointBytes(point);
        cursor.pointsLeft--;
        return points.push(point) < cursor.pageRows && cursor.bytes < bytesMax && cursor.pointsLeft > 0;
      },
    });
    cursor.hasMore = nextNs !== undefined && cursor.pointsLeft > 0;
    cursor.nextNs = nextNs ?? cursor.nextNs;
  }

  #rangeFrom(startNs: bigint | undefined): { fromNs: bigint; toNs: bigint } {
    const { options, run } = this.#scan;
    const range = rangeWithin(options, run);
    if (startNs === undefined) return range;
    return options.isDescending ? { ...range, toNs: startNs } : { ...range, fromNs: startNs };
  }
}
