import type { ResultSeries, StatementResult } from '../influxql/index.ts';

/** A statement's result, or a part of it. */
export interface NumberedResult {
  statementId: number;
  result: StatementResult & { series?: (ResultSeries & { isPartial?: boolean })[] };
  /** More of the statement's rows follow. */
  isPartial?: boolean;
}

/** Rows that are encoded in one go, which takes some ten milliseconds. */
export const PIECE_ROWS = 5_000;

/** Whether so much has to be encoded that others should get their turn in between. */
export function isLong(results: readonly NumberedResult[]): boolean {
  let rows = 0;
  for (const { result } of results) for (const { values } of result.series ?? []) rows += values.length;
  return rows > PIECE_ROWS;
}

/** Cuts a result into parts of up to rowsMax, and never two series into one, as influxd does for `chunked`. */
export function* chunksOf({ statementId, result }: NumberedResult, rowsMax: number): Generator<NumberedResult> {
  const { series = [], ...rest } = result;
  if (series.every((one) => one.values.length === 0)) {
    yield { statementId, result };
    return;
  }
  const last = series.at(-1);
  for (const one of series) {
    for (let start = 0; start < one.values.length; start += rowsMax) {
      const values = one.values.slice(start, start + rowsMax);
      const isCut = start + rowsMax < one.values.length;
      yield {
        statementId,
        result: { ...rest, series: [{ ...one, values, ...(isCut ? { isPartial: true } : {}) }] },
        ...(isCut || one !== last ? { isPartial: true } : {}),
      };
    }
  }
}
