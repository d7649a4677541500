import { nextTurn } from '../base/structures/index.ts';
import { DAY_MS } from '../base/time/units.ts';
import { type ReadScan, SCAN_VALUES_MAX } from '../clients/store-client/index.ts';
import { ALL_TIME } from './selection.ts';
import { type FieldRow, PAGE_STEPS, PAGE_VALUES, type Scan, type SurveySource } from './source.ts';

const TURN_VALUES = 4 * PAGE_VALUES;

export type PlainSource = SurveySource & Required<Pick<SurveySource, 'steps'>>;

/**
 * Wraps the history source `plain` with a fast path, `read`, which fetches numeric readings from the embedded store as binary columns.
 * Other queries go to `plain`, as do those for which `read` returns undefined.
 */
export function columnSource(plain: PlainSource, read: ReadScan, site: string): SurveySource {
  /**
   * Yields a scan's rows in pages, and falls back to `rest` if the store declines a request. The first request is for `valuesMax` values
   * and later ones grow, since many callers stop early.
   */
  async function* pages(scan: Scan, rest: SurveySource['rows'], valuesMax: number, stepMs?: number) {
    const { device, fields, level, toMs, pageValues = PAGE_VALUES } = scan;
    const readFrom = (fromMs: number) => read({ site, device, fields, level, fromMs, toMs, stepMs, valuesMax });
    let ahead: ReturnType<ReadScan> | undefined;
    for (let { fromMs } = scan; fromMs < toMs && fields.length > 0;) {
      const page = await (ahead ?? readFrom(fromMs));
      if (page === undefined) return yield* rest({ ...scan, fromMs });
      // Prefetches the next page of a long scan.
      ahead =
        fromMs > scan.fromMs && (stepMs || toMs < ALL_TIME.toMs) && page.nextMs !== undefined
          ? readFrom(page.nextMs)
          : undefined;
      ahead?.catch(() => {});
      const pageRows = Math.ceil(pageValues / fields.length);
      const [timesMs, values] = page.columns;
      let count = 0;
      for (const rows of (timesMs && values && scan.pack?.(timesMs, values)) ?? pagesOf(page.columns, pageRows)) {
        if (++count % Math.ceil(TURN_VALUES / pageValues) === 0) await nextTurn();
        yield rows;
      }
      [fromMs, valuesMax] = [page.nextMs ?? toMs, Math.min(SCAN_VALUES_MAX, 32 * valuesMax)];
    }
  }
  /**
   * Yields a summary row per `stepMs`, in the same pages as `plain.steps`. Burst detection (`markBursts`) samples one row of each page, so
   * other page boundaries would change its results.
   */
  async function* steps(scan: Scan, stepMs: number, rest = plain.steps): AsyncGenerator<FieldRow[]> {
    const page: FieldRow[] = [];
    for await (const rows of pages(scan, (left) => rest(left, stepMs), SCAN_VALUES_MAX / 8, stepMs)) {
      page.push(...rows);
      while (page.length > 0) {
        const endMs = page[0]![0] + PAGE_STEPS * stepMs;
        const end = page.findIndex((row) => row[0] >= endMs);
        if (end < 0) break;
        yield page.splice(0, end);
      }
    }
    if (page.length > 0) yield page;
  }
  return {
    ...plain,
    steps,
    days: (scan) => steps(scan, DAY_MS, plain.days),
    rows: (scan) => pages(scan, plain.rows, 2 * PAGE_VALUES),
    async firstMs(scan) {
      const { device, fields, level, fromMs, toMs } = scan;
      const page = fromMs < toMs && (await read({ site, device, fields, level, fromMs, toMs, valuesMax: 1 }));
      if (!page) return plain.firstMs(scan);
      return page.columns[0]?.[0] ?? plain.firstMs({ ...scan, fromMs: page.nextMs ?? toMs });
    },
  };
}

function* pagesOf(columns: Float64Array[], pageRows: number): Generator<FieldRow[]> {
  const length = columns[0]?.length ?? 0;
  for (let from = 0; from < length; from += pageRows) yield rowsOf(columns, from, Math.min(length, from + pageRows));
}

function rowsOf(columns: Float64Array[], from: number, to: number): FieldRow[] {
  const [times, a, b, c, d, e, f] = columns;
  const rows: FieldRow[] = [];
  for (let at = from; at < to; at++) {
    // Array literals are several times faster than `push`, so the two common row shapes use them: a time with one value, and a time with an
    // interval's six aggregates (minimum, maximum and so on).
    if (columns.length === 2) rows.push([times![at]!, a![at]!]);
    else if (columns.length === 7 && !Number.isNaN(a![at]! + b![at]! + c![at]! + d![at]! + e![at]! + f![at]!))
      rows.push([times![at]!, a![at]!, b![at]!, c![at]!, d![at]!, e![at]!, f![at]!]);
    else {
      const row: FieldRow = [times![at]!];
      for (let place = 1; place < columns.length; place++) {
        if (Number.isNaN(columns[place]![at])) row.push(null);
        else row.push(columns[place]![at]!);
      }
      rows.push(row);
    }
  }
  return rows;
}
